// Kysely: its migrator, the schema builder, the query builder with the helpers for nested results, and the introspector.
const {Kysely, PostgresDialect, sql} = require('kysely');
const {jsonArrayFrom, jsonBuildObject, jsonObjectFrom} = require('kysely/helpers/postgres');
const {Migrator, NO_MIGRATIONS} = require('kysely/migration');
const {Pool} = require('pg');
const print = (...values) => console.log(values[0], JSON.stringify(values.slice(1)));
const NOON = new Date('2024-02-29T12:00:00.5Z');

const db = new Kysely({dialect: new PostgresDialect({pool: new Pool(), cursor: require('pg-cursor')})});
const migrations = {
  '1-create': {
    async up({schema}) {
      await schema.createType('vm_state').asEnum(['up', 'down']).execute();
      await schema.createTable('host').addColumn('id', 'serial', c => c.primaryKey()).addColumn('name', 'text', c => c.notNull())
        .addColumn('boots', 'integer', c => c.defaultTo(0)).addUniqueConstraint('host_name', ['name']).execute();
      await schema.createTable('vm').addColumn('id', 'bigint', c => c.generatedAlwaysAsIdentity().primaryKey())
        .addColumn('host_id', 'integer', c => c.references('host.id').onDelete('cascade')).addColumn('title', 'varchar(20)')
        .addColumn('cpu', 'integer', c => c.check(sql`cpu >= 0`)).addColumn('price', 'numeric(8, 2)').addColumn('spec', 'jsonb')
        .addColumn('state', sql`vm_state`, c => c.defaultTo('up')).addColumn('seen', 'timestamptz', c => c.defaultTo(sql`now()`))
        .addColumn('old', 'text').execute();
      await schema.createIndex('vm_host').on('vm').columns(['host_id', 'cpu desc']).execute();
    },
    async down({schema}) {
      await schema.dropTable('vm').execute();
      await schema.dropTable('host').execute();
      await schema.dropType('vm_state').execute();
    },
  },
  '2-alter': {
    async up({schema}) {
      await schema.alterTable('vm').renameColumn('title', 'name').execute();
      await schema.alterTable('vm').addColumn('tags', sql`text[]`).dropColumn('old').alterColumn('cpu', c => c.setDefault(1))
        .alterColumn('name', c => c.setNotNull()).execute();
      await schema.createView('running').as(db.selectFrom('vm').select(['id', 'name']).where('state', '=', sql.lit('up'))).execute();
    },
    down: ({schema}) => schema.dropView('running').execute(),
  },
};
const migrator = new Migrator({db, provider: {getMigrations: async () => migrations}});

async function migrate(name) {
  const {error, results} = await migrator.migrateTo(name);
  if (error) throw error;
  return results;
}

const hosts = db.selectFrom('host').orderBy('host.id');
const vmsOfHost = eb => eb.selectFrom('vm').whereRef('vm.host_id', '=', 'host.id');
const queries = {
  insert: db.insertInto('host').values([{name: 'h1'}, {name: 'h2'}, {name: 'h3'}]).returningAll(),
  rows: db.insertInto('vm').values([{name: 'b', host_id: 1, price: '1.5', tags: ['x', 'y z'], seen: NOON}, {name: 'c', host_id: 1, cpu: 8, seen: NOON},
                                    {name: 'd', host_id: 2, state: 'down', spec: {disks: [{gb: 10}, {gb: 20}]}, seen: NOON}]).returningAll(),
  upsert: db.insertInto('host').values({name: 'h1'}).onConflict(c => c.column('name').doUpdateSet(eb => ({boots: eb('host.boots', '+', 1)}))).returningAll(),
  constraint: db.insertInto('host').values({name: 'h1', boots: 5})
    .onConflict(c => c.constraint('host_name').doUpdateSet(eb => ({boots: eb.ref('excluded.boots')}))).returningAll(),
  array: hosts.select(eb => ['name', jsonArrayFrom(vmsOfHost(eb).selectAll('vm').orderBy('vm.name', 'desc')).as('vms')]),
  object: db.selectFrom('vm').orderBy('id').select(eb => [
    jsonBuildObject({name: eb.ref('name'), seen: eb.ref('seen')}).as('vm'),
    jsonObjectFrom(eb.selectFrom('host').whereRef('host.id', '=', 'vm.host_id')
      .select(eb => ['host.name', jsonArrayFrom(vmsOfHost(eb).select('vm.id').orderBy('vm.id').limit(1)).as('first')])).as('host')]),
  aggregate: hosts.leftJoin('vm', 'vm.host_id', 'host.id').groupBy('host.id')
    .select(eb => [eb.fn.toJson('host').as('host'), eb.fn.jsonAgg('vm').orderBy('vm.id').filterWhere('vm.id', 'is not', null).as('vms')]),
  largest: hosts.leftJoinLateral(eb => vmsOfHost(eb).select('vm.name').orderBy('cpu', 'desc').limit(1).as('top'), join => join.onTrue()).select('top.name'),
  counted: hosts.crossJoinLateral(eb => vmsOfHost(eb).select(eb.fn.countAll().as('n')).as('c')).selectAll(),
  elements: db.selectFrom(['vm', sql`jsonb_array_elements(spec -> 'disks')`.as('disk')]).select(eb => eb.ref('disk', '->>').key('gb').as('gb')),
  with: db.with('big', q => q.selectFrom('vm').where('cpu', '>', 1).selectAll()).selectFrom('big').distinctOn('host_id').select('name').orderBy('host_id').orderBy('id'),
  window: db.selectFrom('vm').select(eb => eb.fn.sum('cpu').over(w => w.partitionBy('host_id').orderBy('id')).as('sum')).orderBy('id'),
  from: db.updateTable('vm').from('host').whereRef('host.id', '=', 'vm.host_id').where('vm.name', '=', 'd').set({cpu: 3}).returning(['vm.cpu', 'host.name']),
  using: db.deleteFrom('vm').using('host').whereRef('host.id', '=', 'vm.host_id').where('host.name', '=', 'h2').returning(['vm.id', 'host.name']),
};

async function main() {
  print('migrate', await migrate('1-create'));
  await db.insertInto('vm').values({title: 'a', cpu: 4, seen: NOON}).execute();
  print('alter', await migrate('2-alter'), await db.selectFrom('running').selectAll().execute());
  for (const [name, query] of Object.entries(queries)) print('crud', name, await query.execute());
  print('crud', await db.transaction().setIsolationLevel('serializable').execute(t => t.selectFrom('vm').select('id').orderBy('id').forUpdate().execute()),
        await db.insertInto('host').values({name: 'h1'}).execute().catch(e => [e.code, e.constraint]));

  await db.insertInto('vm').values(Array.from({length: 1000}, (_, i) => ({name: `b${i}`, cpu: i}))).execute();
  let sum = 0;
  for await (const row of db.selectFrom('vm').select('cpu').stream(100)) sum += row.cpu;
  print('bulk', sum);
  for (const table of await db.introspection.getTables()) print('introspect', table);
  print('', await migrate(NO_MIGRATIONS));
}
main().finally(() => db.destroy());
