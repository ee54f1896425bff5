// Drizzle: drizzle-kit generates and applies two migrations; then the query builder and relational queries.
const {execFileSync} = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const {and, arrayContains, count, desc, eq, exists, gt, ilike, inArray, lt, relations, sql, sum} = require('drizzle-orm');
const {drizzle} = require('drizzle-orm/node-postgres');
const {migrate} = require('drizzle-orm/node-postgres/migrator');
const c = require('drizzle-orm/pg-core');
const {Pool} = require('pg');
const print = (...values) => console.log(values[0], JSON.stringify(values.slice(1)));
const NOON = new Date('2024-02-29T12:00:00.5Z');

function define(isAltered) {
  const state = c.pgEnum('vm_state', isAltered ? ['up', 'paused', 'down'] : ['up', 'down']);
  const hosts = c.pgTable('hosts', {id: c.serial().primaryKey(), name: c.text().notNull().unique(), address: c.inet()});
  const vms = c.pgTable('vms', {
    id: c.integer().primaryKey().generatedAlwaysAsIdentity(),
    hostId: c.integer('host_id').references(() => hosts.id, {onDelete: 'cascade'}),
    name: isAltered ? c.varchar({length: 40}).notNull() : c.varchar({length: 20}),
    cpu: isAltered ? c.integer().default(1) : c.integer(),
    state: state().default('up'),
    price: c.numeric({precision: 8, scale: 2}),
    spec: c.jsonb().default({}),
    seen: c.timestamp({withTimezone: true}).defaultNow(),
    ...(isAltered ? {tags: c.text().array(), spare: c.boolean().notNull().default(false)} : {}),
  }, t => [c.check('cpu_positive', sql`${t.cpu} >= 0`), isAltered ? c.uniqueIndex().on(t.hostId, t.name) : c.index().on(t.hostId)]);
  const disks = c.pgTable('disks', {vmId: c.integer('vm_id').notNull().references(() => vms.id, {onDelete: 'cascade'}), slot: c.smallint().notNull(),
                                    bytes: c.bigint({mode: 'number'}), serial: c.uuid().defaultRandom(), made: c.date()},
                          t => [c.primaryKey({columns: [t.vmId, t.slot]})]);
  const running = c.pgView('running').as(q => q.select({id: vms.id}).from(vms).where(eq(vms.state, 'up')));
  return {
    state, hosts, vms, disks, ...(isAltered ? {running} : {old: c.pgTable('old', {id: c.integer()}), older: c.pgTable('older', {id: c.integer()})}),
    ofHosts: relations(hosts, ({many}) => ({vms: many(vms)})),
    ofVms: relations(vms, ({one, many}) => ({host: one(hosts, {fields: [vms.hostId], references: [hosts.id]}), disks: many(disks)})),
    ofDisks: relations(disks, ({one}) => ({vm: one(vms, {fields: [disks.vmId], references: [vms.id]})})),
  };
}

// drizzle-kit reports most failures only in its output.
function kit(command, isAltered, success) {
  const config = {dialect: 'postgresql', schema: 'schema.js', out: 'out', dbCredentials: {url: 'postgres://'}, migrations: {schema: 'public'}};
  fs.writeFileSync('drizzle.config.json', JSON.stringify(config));
  fs.writeFileSync('schema.js', `module.exports = require(${JSON.stringify(__filename)}).define(${isAltered});`);
  const output = execFileSync('node', [path.join(process.env.NODE_PATH, 'drizzle-kit/bin.cjs'), command], {encoding: 'utf8'});
  if (!output.includes(success)) throw new Error(output);
}

async function crud(db, {hosts, vms, disks, running}) {
  const top = db.select({name: vms.name}).from(vms).where(eq(vms.hostId, hosts.id)).orderBy(desc(vms.cpu)).limit(1).as('top');
  const load = db.$with('load').as(db.select({id: vms.hostId, cpu: sum(vms.cpu).as('cpu')}).from(vms).groupBy(vms.hostId));
  const queries = {
    insert: db.insert(hosts).values([{name: 'h1', address: '10.0.0.1'}, {name: 'h2'}, {name: 'h3'}]).returning(),
    rows: db.insert(vms).values([{name: 'b', hostId: 1, price: '1.5', tags: ['x', 'y z'], seen: NOON}, {name: 'c', hostId: 1, cpu: 8, seen: NOON},
                                 {name: 'd', hostId: 2, state: 'paused', spec: {n: [1]}, seen: NOON}]).returning(),
    defaults: db.insert(disks).values([{vmId: 2, slot: 0, bytes: 2 ** 40, made: '2024-02-29'}, {vmId: 2, slot: 1}, {vmId: 4, slot: 0}]).returning({n: disks.slot}),
    upsert: db.insert(hosts).values({name: 'h2', address: '::1'}).onConflictDoUpdate({target: hosts.name, set: {address: sql`excluded.address`}}).returning(),
    many: db.query.hosts.findMany({orderBy: hosts.id, with: {vms: {orderBy: desc(vms.name), with: {disks: {columns: {serial: false}, orderBy: disks.slot}}}}}),
    limited: db.query.hosts.findFirst({where: eq(hosts.name, 'h1'), with: {vms: {
      where: gt(vms.cpu, 0), orderBy: vms.cpu, limit: 1, offset: 1, extras: t => ({loud: sql`upper(${t.name})`.as('loud')})}}}),
    one: db.query.vms.findMany({orderBy: vms.id, with: {host: {with: {vms: {columns: {id: true}, orderBy: vms.id}}}}}),
    prepared: db.query.hosts.findMany({where: eq(hosts.id, sql.placeholder('id')), with: {vms: {orderBy: vms.id, limit: sql.placeholder('n')}}}).prepare('p'),
    lateral: db.select().from(hosts).leftJoinLateral(top, sql`true`).orderBy(hosts.id),
    with: db.with(load).select({name: hosts.name, cpu: load.cpu, n: db.$count(vms, eq(vms.hostId, hosts.id))}).from(hosts)
      .leftJoin(load, eq(load.id, hosts.id)).orderBy(hosts.id),
    filters: db.select({id: vms.id}).from(vms).where(and(ilike(vms.name, 'B%'), arrayContains(vms.tags, ['x']), inArray(vms.state, ['up']),
                                                         lt(vms.seen, new Date()), exists(db.select().from(disks).where(eq(disks.vmId, vms.id))))),
    view: db.select().from(running).orderBy(running.id),
    from: db.update(vms).set({cpu: sql`${vms.cpu} + 1`}).from(hosts).where(and(eq(hosts.id, vms.hostId), eq(hosts.name, 'h2'))).returning(),
    delete: db.delete(hosts).where(eq(hosts.id, 2)).returning(),
  };
  for (const [name, query] of Object.entries(queries)) print('crud', name, await query.execute({id: 1, n: 1}));
  await db.transaction(async t => {
    print('crud', await t.select({id: vms.id}).from(vms).orderBy(vms.id).for('update'),
          await t.transaction(inner => inner.update(vms).set({cpu: -1})).catch(e => [e.cause.code, e.cause.constraint]), await t.$count(disks));
  });
}

async function main(pool) {
  const schema = define(true), {vms} = schema, db = drizzle(pool, {schema});
  kit('generate', false, 'Your SQL migration file');
  kit('migrate', false, 'migrations applied successfully');
  print('migrate', (await db.execute(sql`insert into vms (name, cpu, seen) values ('a', 4, ${NOON}) returning *`)).rows);
  kit('generate', true, 'Your SQL migration file');
  await migrate(db, {migrationsFolder: 'out', migrationsSchema: 'public'});
  print('alter', await db.select().from(vms), (await db.execute('select id, hash from __drizzle_migrations order by id')).rows);
  await crud(db, schema);

  await db.insert(vms).values(Array.from({length: 1000}, (_, i) => ({name: `b${i}`, cpu: i, hostId: 3})));
  print('bulk', await db.select({n: count(), cpu: sum(vms.cpu)}).from(vms), (await db.query.hosts.findMany({orderBy: schema.hosts.id, with: {vms: true}})).map(h => h.vms.length));
  print('introspect', (await db.execute(`select table_name, column_name, udt_name, is_nullable from information_schema.columns
                                         where table_schema = 'public' order by table_name, ordinal_position`)).rows,
        (await db.execute("select indexname from pg_indexes where schemaname = 'public' order by 1")).rows);
  await db.execute('drop table disks, vms, hosts cascade; drop type vm_state');
}

module.exports = {define};
if (require.main === module) {
  const directory = fs.mkdtempDisposableSync(path.join(require('node:os').tmpdir(), 'mha-drizzle-')), pool = new Pool();
  process.chdir(directory.path);
  main(pool).finally(() => { directory.remove(); return pool.end(); });
}
