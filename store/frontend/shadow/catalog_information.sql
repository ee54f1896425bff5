-- Adds to information_schema the relations of mha_pending, from pg_catalog (catalog.sql). It tells of the store's own tables only.
-- For the rowids, see remove_rows() in catalog.c. The tables have info_ before their names (dialect.c adds it), so that a user's
-- table called "domains" is never taken for one of them.

INSERT OR IGNORE INTO information_schema.info_information_schema_catalog_name (rowid, catalog_name) VALUES (1, current_database());
INSERT OR IGNORE INTO information_schema.info_schemata (rowid, catalog_name, schema_name, schema_owner)
  SELECT oid, current_database(), nspname, 'mha' FROM pg_catalog.pg_namespace;
INSERT INTO information_schema.info_tables (rowid, table_catalog, table_schema, table_name, table_type, is_insertable_into, is_typed)
  SELECT c.oid << 28, current_database(), n.nspname, c.relname, iif(c.relkind = 'v', 'VIEW', 'BASE TABLE'), iif(c.relkind = 'r' AND n.oid = 2200, 'YES', 'NO'), 'NO'
  FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
  WHERE c.oid IN pg_catalog.mha_pending AND c.relkind IN ('r', 'v');
INSERT INTO information_schema.info_columns (rowid, table_catalog, table_schema, table_name, column_name, ordinal_position, column_default, is_nullable, data_type,
    character_maximum_length, character_octet_length, numeric_precision, numeric_precision_radix, numeric_scale, datetime_precision, udt_catalog, udt_schema, udt_name,
    dtd_identifier, is_self_referencing, is_identity, identity_generation, identity_start, identity_increment, identity_maximum, identity_minimum, identity_cycle,
    is_generated, generation_expression, is_updatable)
  SELECT (c.oid << 28) + a.attnum, current_database(), n.nspname, c.relname, a.attname, a.attnum, iif(a.attgenerated = '', d.adbin, NULL), iif(a.attnotnull, 'NO', 'YES'),
    CASE t.category WHEN 'A' THEN 'ARRAY' WHEN 'E' THEN 'USER-DEFINED' ELSE t.format END,
    iif(t.oid IN (1042, 1043) AND a.atttypmod > 0, a.atttypmod - 4, NULL),
    CASE WHEN t.oid IN (1042, 1043) AND a.atttypmod > 0 THEN (a.atttypmod - 4) * 4 WHEN t.oid IN (25, 1042, 1043) THEN 1073741824 END,
    CASE t.oid WHEN 20 THEN 64 WHEN 23 THEN 32 WHEN 21 THEN 16 WHEN 701 THEN 53 WHEN 700 THEN 24 WHEN 1700 THEN iif(a.atttypmod > 0, (a.atttypmod - 4) >> 16, NULL) END,
    CASE WHEN t.oid IN (20, 21, 23, 700, 701) THEN 2 WHEN t.oid = 1700 THEN 10 END,
    CASE WHEN t.oid IN (20, 21, 23) THEN 0 WHEN t.oid = 1700 AND a.atttypmod > 0 THEN (a.atttypmod - 4) & 65535 END,
    CASE WHEN t.oid = 1082 THEN 0 WHEN t.oid IN (1083, 1114, 1184, 1186) THEN iif(a.atttypmod >= 0, a.atttypmod, 6) END,
    current_database(), iif(t.oid < 16384, 'pg_catalog', 'public'), t.name, a.attnum, 'NO', iif(a.attidentity = '', 'NO', 'YES'), CASE a.attidentity WHEN 'd' THEN 'BY DEFAULT' WHEN 'a' THEN 'ALWAYS' END,
    iif(a.attidentity = '', NULL, '1'), iif(a.attidentity = '', NULL, '1'), iif(a.attidentity = '', NULL, '9223372036854775807'), iif(a.attidentity = '', NULL, '1'), 'NO',
    iif(a.attgenerated = '', 'NEVER', 'ALWAYS'), iif(a.attgenerated = '', NULL, d.adbin), iif(c.relkind = 'r' AND a.attgenerated = '' AND n.oid = 2200, 'YES', 'NO')
  FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = a.attrelid AND c.relkind IN ('r', 'v') JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
    JOIN pg_catalog.mha_type t ON t.oid = a.atttypid LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
  WHERE c.oid IN pg_catalog.mha_pending;
INSERT INTO information_schema.info_table_constraints (rowid, constraint_catalog, constraint_schema, constraint_name, table_catalog, table_schema, table_name, constraint_type,
    is_deferrable, initially_deferred, enforced, nulls_distinct)
  SELECT (c.oid << 28) + m.n, current_database(), 'public', k.conname, current_database(), 'public', c.relname,
    CASE k.contype WHEN 'p' THEN 'PRIMARY KEY' WHEN 'u' THEN 'UNIQUE' WHEN 'f' THEN 'FOREIGN KEY' ELSE 'CHECK' END,
    iif(k.condeferrable, 'YES', 'NO'), iif(k.condeferred, 'YES', 'NO'), 'YES', iif(k.contype = 'u', 'YES', NULL)
  FROM pg_catalog.mha_constraint m JOIN pg_catalog.pg_constraint k ON k.oid = m.oid JOIN pg_catalog.pg_class c ON c.oid = m.relid WHERE m.relid IN pg_catalog.mha_pending;
INSERT INTO information_schema.info_key_column_usage (rowid, constraint_catalog, constraint_schema, constraint_name, table_catalog, table_schema, table_name, column_name,
    ordinal_position, position_in_unique_constraint)
  SELECT (k.relid << 28) + (k.n << 12) + x.key, current_database(), 'public', k.name, current_database(), 'public', o.name, a.name, x.key + 1, iif(k.type = 'f', x.key + 1, NULL)
  FROM pg_catalog.mha_constraint k JOIN pg_catalog.mha_object o ON o.oid = k.relid, json_each(k.columns) x JOIN pg_catalog.mha_column a ON a.relid = k.relid AND a.name = x.value
  WHERE k.relid IN pg_catalog.mha_pending AND k.type IN ('p', 'u', 'f');
INSERT INTO information_schema.info_constraint_column_usage (rowid, table_catalog, table_schema, table_name, column_name, constraint_catalog, constraint_schema, constraint_name)
  SELECT (k.relid << 28) + (k.n << 12) + x.key, current_database(), 'public', o.name, a.name, current_database(), 'public', k.name
  FROM pg_catalog.mha_constraint k JOIN pg_catalog.mha_object o ON o.oid = iif(k.type = 'f', k.refid, k.relid), json_each(iif(k.type = 'f', k.refs, k.columns)) x
    JOIN pg_catalog.mha_column a ON a.relid = o.oid AND a.name = x.value
  WHERE k.relid IN pg_catalog.mha_pending AND k.type <> 'g';
INSERT INTO information_schema.info_constraint_table_usage (rowid, table_catalog, table_schema, table_name, constraint_catalog, constraint_schema, constraint_name)
  SELECT (k.relid << 28) + k.n, current_database(), 'public', o.name, current_database(), 'public', k.name
  FROM pg_catalog.mha_constraint k JOIN pg_catalog.mha_object o ON o.oid = iif(k.type = 'f', k.refid, k.relid)
  WHERE k.relid IN pg_catalog.mha_pending AND k.type IN ('p', 'u', 'f');
INSERT INTO information_schema.info_referential_constraints (rowid, constraint_catalog, constraint_schema, constraint_name, unique_constraint_catalog, unique_constraint_schema,
    unique_constraint_name, match_option, update_rule, delete_rule)
  WITH rule (code, name) AS (VALUES ('a', 'NO ACTION'), ('r', 'RESTRICT'), ('c', 'CASCADE'), ('n', 'SET NULL'), ('d', 'SET DEFAULT'))
  SELECT (m.relid << 28) + m.n, current_database(), 'public', k.conname, current_database(), 'public', i.name, 'NONE', u.name, d.name
  FROM pg_catalog.mha_constraint m CROSS JOIN pg_catalog.pg_constraint k ON k.oid = m.oid
    JOIN rule u ON u.code = k.confupdtype JOIN rule d ON d.code = k.confdeltype LEFT JOIN pg_catalog.mha_index i ON i.oid = k.conindid
  WHERE m.relid IN pg_catalog.mha_pending AND m.type = 'f';
INSERT INTO information_schema.info_check_constraints (rowid, constraint_catalog, constraint_schema, constraint_name, check_clause)
  SELECT (m.relid << 28) + m.n, current_database(), 'public', conname, '(' || conbin || ')'
  FROM pg_catalog.mha_constraint m JOIN pg_catalog.pg_constraint k ON k.oid = m.oid WHERE m.relid IN pg_catalog.mha_pending AND m.type = 'c';
INSERT INTO information_schema.info_sequences (rowid, sequence_catalog, sequence_schema, sequence_name, data_type, numeric_precision, numeric_precision_radix, numeric_scale,
    start_value, minimum_value, maximum_value, increment, cycle_option)
  SELECT s.relid << 28, current_database(), 'public', s.name, format_type(s.type, NULL), CASE s.type WHEN 21 THEN 16 WHEN 23 THEN 32 ELSE 64 END, 2, 0, s.start, 1, q.seqmax, 1, 'NO'
  FROM pg_catalog.mha_sequence s JOIN pg_catalog.pg_sequence q ON q.seqrelid = s.oid WHERE s.relid IN pg_catalog.mha_pending AND s.is_serial;
INSERT INTO information_schema.info_views (rowid, table_catalog, table_schema, table_name, view_definition, check_option, is_updatable, is_insertable_into, is_trigger_updatable,
    is_trigger_deletable, is_trigger_insertable_into)
  SELECT v.rowid, current_database(), schemaname, viewname, definition, 'NONE', 'NO', 'NO', 'NO', 'NO', 'NO'
  FROM pg_catalog.mha_pending p CROSS JOIN pg_catalog.pg_views v ON v.rowid = p.oid << 28;
INSERT INTO information_schema.info_triggers (rowid, trigger_catalog, trigger_schema, trigger_name, event_manipulation, event_object_catalog, event_object_schema,
    event_object_table, action_statement, action_orientation, action_timing)
  SELECT (c.oid << 28) + t.oid, current_database(), 'public', t.tgname, CASE WHEN t.tgtype & 4 THEN 'INSERT' WHEN t.tgtype & 8 THEN 'DELETE' ELSE 'UPDATE' END, current_database(), 'public',
    c.relname, pg_get_triggerdef(t.oid), 'ROW', CASE WHEN t.tgtype & 2 THEN 'BEFORE' WHEN t.tgtype & 64 THEN 'INSTEAD OF' ELSE 'AFTER' END
  FROM pg_catalog.pg_trigger t JOIN pg_catalog.pg_class c ON c.oid = t.tgrelid WHERE t.tgrelid IN pg_catalog.mha_pending;

DELETE FROM pg_catalog.mha_pending;
