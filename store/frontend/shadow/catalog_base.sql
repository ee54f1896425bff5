-- What pg_catalog says of itself: the same in every store.

INSERT INTO pg_catalog.pg_namespace (oid, nspname, nspowner) VALUES
  (11, 'pg_catalog', 10), (2200, 'public', 10), (13207, 'information_schema', 10);
INSERT INTO pg_catalog.pg_am (oid, amname, amhandler, amtype) VALUES
  (2, 'heap', 'heap_tableam_handler', 't'), (403, 'btree', 'bthandler', 'i');
INSERT INTO pg_catalog.pg_collation (oid, collname, collnamespace, collowner, collprovider, collisdeterministic, collencoding, collcollate, collctype) VALUES
  (100, 'default', 11, 10, 'd', 1, -1, NULL, NULL), (950, 'C', 11, 10, 'c', 1, -1, 'C', 'C'), (951, 'POSIX', 11, 10, 'c', 1, -1, 'POSIX', 'POSIX');
INSERT INTO pg_catalog.pg_tablespace (oid, spcname, spcowner) VALUES (1663, 'pg_default', 10), (1664, 'pg_global', 10);
INSERT INTO pg_catalog.pg_language (oid, lanname, lanowner, lanpltrusted) VALUES (12, 'internal', 10, 0), (14, 'sql', 10, 1);
-- Both databases, whichever this is.
INSERT INTO pg_catalog.pg_database (oid, datname, datdba, encoding, datlocprovider, datistemplate, datallowconn, datconnlimit, dattablespace, datcollate, datctype) VALUES
  (5, 'config', 10, 6, 'c', 0, 1, -1, 1663, 'C', 'C'), (6, 'mha', 10, 6, 'c', 0, 1, -1, 1663, 'C', 'C');

CREATE TABLE pg_catalog.mha_type (oid INTEGER PRIMARY KEY, name, len, byval, type, category, preferred, elem, array, input, align, storage, collation, format);
INSERT INTO pg_catalog.mha_type VALUES
  (16, 'bool', 1, 1, 'b', 'B', 1, 0, 1000, 'boolin', 'c', 'p', 0, 'boolean'),
  (17, 'bytea', -1, 0, 'b', 'U', 0, 0, 1001, 'byteain', 'i', 'x', 0, 'bytea'),
  (18, 'char', 1, 1, 'b', 'Z', 0, 0, 1002, 'charin', 'c', 'p', 0, '"char"'),
  (19, 'name', 64, 0, 'b', 'S', 0, 18, 1003, 'namein', 'c', 'p', 950, 'name'),
  (20, 'int8', 8, 1, 'b', 'N', 0, 0, 1016, 'int8in', 'd', 'p', 0, 'bigint'),
  (21, 'int2', 2, 1, 'b', 'N', 0, 0, 1005, 'int2in', 's', 'p', 0, 'smallint'),
  (22, 'int2vector', -1, 0, 'b', 'A', 0, 21, 1006, 'int2vectorin', 'i', 'p', 0, 'int2vector'),
  (23, 'int4', 4, 1, 'b', 'N', 0, 0, 1007, 'int4in', 'i', 'p', 0, 'integer'),
  (24, 'regproc', 4, 1, 'b', 'N', 0, 0, 1008, 'regprocin', 'i', 'p', 0, 'regproc'),
  (25, 'text', -1, 0, 'b', 'S', 1, 0, 1009, 'textin', 'i', 'x', 100, 'text'),
  (26, 'oid', 4, 1, 'b', 'N', 1, 0, 1028, 'oidin', 'i', 'p', 0, 'oid'),
  (30, 'oidvector', -1, 0, 'b', 'A', 0, 26, 1013, 'oidvectorin', 'i', 'p', 0, 'oidvector'),
  (114, 'json', -1, 0, 'b', 'U', 0, 0, 199, 'json_in', 'i', 'x', 0, 'json'),
  (199, '_json', -1, 0, 'b', 'A', 0, 114, 0, 'array_in', 'i', 'x', 0, 'json[]'),
  (650, 'cidr', -1, 0, 'b', 'I', 0, 0, 651, 'cidr_in', 'i', 'm', 0, 'cidr'),
  (651, '_cidr', -1, 0, 'b', 'A', 0, 650, 0, 'array_in', 'i', 'x', 0, 'cidr[]'),
  (829, 'macaddr', 6, 0, 'b', 'U', 0, 0, 1040, 'macaddr_in', 'i', 'p', 0, 'macaddr'),
  (1040, '_macaddr', -1, 0, 'b', 'A', 0, 829, 0, 'array_in', 'i', 'x', 0, 'macaddr[]'),
  (869, 'inet', -1, 0, 'b', 'I', 1, 0, 1041, 'inet_in', 'i', 'm', 0, 'inet'),
  (1041, '_inet', -1, 0, 'b', 'A', 0, 869, 0, 'array_in', 'i', 'x', 0, 'inet[]'),
  (700, 'float4', 4, 1, 'b', 'N', 0, 0, 1021, 'float4in', 'i', 'p', 0, 'real'),
  (701, 'float8', 8, 1, 'b', 'N', 1, 0, 1022, 'float8in', 'd', 'p', 0, 'double precision'),
  (705, 'unknown', -2, 0, 'p', 'X', 0, 0, 0, 'unknownin', 'c', 'p', 0, 'unknown'),
  (1000, '_bool', -1, 0, 'b', 'A', 0, 16, 0, 'array_in', 'i', 'x', 0, 'boolean[]'),
  (1001, '_bytea', -1, 0, 'b', 'A', 0, 17, 0, 'array_in', 'i', 'x', 0, 'bytea[]'),
  (1002, '_char', -1, 0, 'b', 'A', 0, 18, 0, 'array_in', 'i', 'x', 0, '"char"[]'),
  (1003, '_name', -1, 0, 'b', 'A', 0, 19, 0, 'array_in', 'i', 'x', 950, 'name[]'),
  (1005, '_int2', -1, 0, 'b', 'A', 0, 21, 0, 'array_in', 'i', 'x', 0, 'smallint[]'),
  (1007, '_int4', -1, 0, 'b', 'A', 0, 23, 0, 'array_in', 'i', 'x', 0, 'integer[]'),
  (1009, '_text', -1, 0, 'b', 'A', 0, 25, 0, 'array_in', 'i', 'x', 100, 'text[]'),
  (1014, '_bpchar', -1, 0, 'b', 'A', 0, 1042, 0, 'array_in', 'i', 'x', 100, 'character[]'),
  (1015, '_varchar', -1, 0, 'b', 'A', 0, 1043, 0, 'array_in', 'i', 'x', 100, 'character varying[]'),
  (1016, '_int8', -1, 0, 'b', 'A', 0, 20, 0, 'array_in', 'd', 'x', 0, 'bigint[]'),
  (1021, '_float4', -1, 0, 'b', 'A', 0, 700, 0, 'array_in', 'i', 'x', 0, 'real[]'),
  (1022, '_float8', -1, 0, 'b', 'A', 0, 701, 0, 'array_in', 'd', 'x', 0, 'double precision[]'),
  (1028, '_oid', -1, 0, 'b', 'A', 0, 26, 0, 'array_in', 'i', 'x', 0, 'oid[]'),
  (1042, 'bpchar', -1, 0, 'b', 'S', 0, 0, 1014, 'bpcharin', 'i', 'x', 100, 'character'),
  (1043, 'varchar', -1, 0, 'b', 'S', 0, 0, 1015, 'varcharin', 'i', 'x', 100, 'character varying'),
  (1082, 'date', 4, 1, 'b', 'D', 0, 0, 1182, 'date_in', 'i', 'p', 0, 'date'),
  (1083, 'time', 8, 1, 'b', 'D', 0, 0, 1183, 'time_in', 'd', 'p', 0, 'time without time zone'),
  (1114, 'timestamp', 8, 1, 'b', 'D', 0, 0, 1115, 'timestamp_in', 'd', 'p', 0, 'timestamp without time zone'),
  (1115, '_timestamp', -1, 0, 'b', 'A', 0, 1114, 0, 'array_in', 'd', 'x', 0, 'timestamp without time zone[]'),
  (1182, '_date', -1, 0, 'b', 'A', 0, 1082, 0, 'array_in', 'i', 'x', 0, 'date[]'),
  (1183, '_time', -1, 0, 'b', 'A', 0, 1083, 0, 'array_in', 'd', 'x', 0, 'time without time zone[]'),
  (1184, 'timestamptz', 8, 1, 'b', 'D', 1, 0, 1185, 'timestamptz_in', 'd', 'p', 0, 'timestamp with time zone'),
  (1185, '_timestamptz', -1, 0, 'b', 'A', 0, 1184, 0, 'array_in', 'd', 'x', 0, 'timestamp with time zone[]'),
  (1186, 'interval', 16, 0, 'b', 'T', 1, 0, 1187, 'interval_in', 'd', 'p', 0, 'interval'),
  (1187, '_interval', -1, 0, 'b', 'A', 0, 1186, 0, 'array_in', 'd', 'x', 0, 'interval[]'),
  (1231, '_numeric', -1, 0, 'b', 'A', 0, 1700, 0, 'array_in', 'i', 'x', 0, 'numeric[]'),
  (1700, 'numeric', -1, 0, 'b', 'N', 0, 0, 1231, 'numeric_in', 'i', 'm', 0, 'numeric'),
  (2205, 'regclass', 4, 1, 'b', 'N', 0, 0, 2210, 'regclassin', 'i', 'p', 0, 'regclass'),
  (2206, 'regtype', 4, 1, 'b', 'N', 0, 0, 2211, 'regtypein', 'i', 'p', 0, 'regtype'),
  (2249, 'record', -1, 0, 'p', 'P', 0, 0, 2287, 'record_in', 'd', 'x', 0, 'record'),
  (2275, 'cstring', -2, 0, 'p', 'P', 0, 0, 1263, 'cstring_in', 'c', 'p', 0, 'cstring'),
  (2276, 'any', 4, 1, 'p', 'P', 0, 0, 0, 'any_in', 'i', 'p', 0, '"any"'),
  (2278, 'void', 4, 1, 'p', 'P', 0, 0, 0, 'void_in', 'i', 'p', 0, 'void'),
  (2950, 'uuid', 16, 0, 'b', 'U', 0, 0, 2951, 'uuid_in', 'c', 'p', 0, 'uuid'),
  (2951, '_uuid', -1, 0, 'b', 'A', 0, 2950, 0, 'array_in', 'i', 'x', 0, 'uuid[]'),
  (3802, 'jsonb', -1, 0, 'b', 'U', 0, 0, 3807, 'jsonb_in', 'i', 'x', 0, 'jsonb'),
  (3807, '_jsonb', -1, 0, 'b', 'A', 0, 3802, 0, 'array_in', 'i', 'x', 0, 'jsonb[]'),
  (4089, 'regnamespace', 4, 1, 'b', 'N', 0, 0, 4090, 'regnamespacein', 'i', 'p', 0, 'regnamespace');

-- The catalogue's own relations.
INSERT INTO pg_catalog.pg_class (oid, relname, relnamespace, relowner, relpersistence, relkind, relnatts, relispopulated, relreplident)
  SELECT t.oid, t.name, t.namespace, 10, 'p', t.kind, (SELECT count(*) FROM pragma_table_info(iif(t.namespace = 11, '', 'info_') || t.name, n.nspname)), 1, 'n'
  FROM pg_catalog.mha_table t JOIN pg_catalog.pg_namespace n ON n.oid = t.namespace;
INSERT INTO pg_catalog.pg_attribute (attrelid, attname, atttypid, attstattarget, attlen, attnum, attcacheoff, atttypmod, attbyval, attalign, attstorage, attislocal, attcollation)
  SELECT r.oid, c.name, t.oid, -1, t.len, c.cid + 1, -1, -1, t.byval, t.align, t.storage, 1, t.collation
  FROM pg_catalog.mha_table r, pragma_table_info(iif(r.namespace = 11, '', 'info_') || r.name, iif(r.namespace = 11, 'pg_catalog', 'information_schema')) c
    JOIN pg_catalog.mha_type t ON t.oid = mha_type(c.type);

INSERT INTO pg_catalog.pg_tables (schemaname, tablename, tableowner)
  SELECT 'pg_catalog', relname, 'mha' FROM pg_catalog.pg_class WHERE relkind = 'r';

-- What there is in the store (catalog.sql). tbl is the key of a row (schema_rows.h).
CREATE TABLE pg_catalog.mha_object (oid INTEGER PRIMARY KEY, kind, name COLLATE NOCASE, tbl, sql, notes);
CREATE TABLE pg_catalog.mha_column (relid INTEGER, attnum INTEGER, name TEXT COLLATE NOCASE, decl, is_notnull, dflt, pk, generated, is_rowid, note,
  PRIMARY KEY (relid, attnum)) WITHOUT ROWID;
CREATE TABLE pg_catalog.mha_grant (relid INTEGER, grantee TEXT, privilege TEXT, letter, bit, PRIMARY KEY (relid, grantee, privilege)) WITHOUT ROWID;
CREATE TABLE pg_catalog.mha_sequence (oid INTEGER PRIMARY KEY, name, relid INTEGER, tbl, attnum, attname COLLATE NOCASE, type, start, is_relation, is_serial, note);
CREATE TABLE pg_catalog.mha_constraint (oid INTEGER PRIMARY KEY, relid INTEGER, n, type, name, columns, info, keys, refid INTEGER, refs, indexid INTEGER);
CREATE TABLE pg_catalog.mha_index (oid INTEGER PRIMARY KEY, relid INTEGER, name, source, is_unique, is_primary, pred, sql);
CREATE TABLE pg_catalog.mha_key (indexid INTEGER, n INTEGER, attnum, text, is_desc, PRIMARY KEY (indexid, n)) WITHOUT ROWID;
-- Like pg_sequence, but also with those that are no relation (statement/idiom.c).
CREATE TABLE pg_catalog.mha_identity (relid INTEGER PRIMARY KEY, attnum INTEGER, seqstart INTEGER, seqincrement INTEGER, seqmax INTEGER, seqmin INTEGER,
  seqcache INTEGER, seqcycle BOOLEAN);
-- The rows of relation relid depend on the object of this name, which may not exist.
CREATE TABLE pg_catalog.mha_use (relid INTEGER, name COLLATE NOCASE, PRIMARY KEY (relid, name)) WITHOUT ROWID;

-- The sets of an update: the keys to do again, the numbers of what is removed and added, and the tables that gain or lose a referrer.
CREATE TABLE pg_catalog.mha_outdated (name PRIMARY KEY) WITHOUT ROWID;
CREATE TABLE pg_catalog.mha_gone (oid INTEGER PRIMARY KEY);
CREATE TABLE pg_catalog.mha_new (oid INTEGER PRIMARY KEY);
CREATE TABLE pg_catalog.mha_touched (oid INTEGER PRIMARY KEY);
-- The tables and views for which information_schema is outdated.
CREATE TABLE pg_catalog.mha_pending (oid INTEGER PRIMARY KEY);

-- For updates, and for clients that ask about one relation at a time.
CREATE INDEX pg_catalog.mha_object_name ON mha_object (name);
CREATE INDEX pg_catalog.mha_object_tbl ON mha_object (tbl);
CREATE INDEX pg_catalog.mha_object_view ON mha_object (kind) WHERE kind = 'view';
CREATE INDEX pg_catalog.mha_object_enum ON mha_object (kind) WHERE kind = 'enum';
CREATE INDEX pg_catalog.mha_sequence_relid ON mha_sequence (relid);
CREATE INDEX pg_catalog.mha_sequence_name ON mha_sequence (name);
CREATE INDEX pg_catalog.mha_constraint_relid ON mha_constraint (relid);
CREATE INDEX pg_catalog.mha_constraint_refid ON mha_constraint (refid) WHERE refid IS NOT NULL;
CREATE INDEX pg_catalog.mha_index_relid ON mha_index (relid);
CREATE INDEX pg_catalog.mha_use_name ON mha_use (name);
CREATE INDEX pg_catalog.mha_attribute ON pg_attribute (attrelid, attnum);
CREATE INDEX pg_catalog.mha_attrdef ON pg_attrdef (adrelid, adnum);
CREATE INDEX pg_catalog.mha_class ON pg_class (relname);
CREATE INDEX pg_catalog.mha_class_nocase ON pg_class (relname COLLATE NOCASE);
CREATE INDEX pg_catalog.mha_conrelid ON pg_constraint (conrelid);
CREATE INDEX pg_catalog.mha_confrelid ON pg_constraint (confrelid);
CREATE INDEX pg_catalog.mha_objid ON pg_depend (objid);
CREATE INDEX pg_catalog.mha_refobjid ON pg_depend (refobjid);
CREATE INDEX pg_catalog.mha_description ON pg_description (objoid, objsubid);
CREATE INDEX pg_catalog.mha_indexrelid ON pg_index (indexrelid);
CREATE INDEX pg_catalog.mha_indrelid ON pg_index (indrelid);
CREATE INDEX pg_catalog.mha_indexes ON pg_indexes (tablename);
CREATE INDEX pg_catalog.mha_seqrelid ON pg_sequence (seqrelid);
CREATE INDEX pg_catalog.mha_tables ON pg_tables (tablename);
CREATE INDEX pg_catalog.mha_tgrelid ON pg_trigger (tgrelid);
CREATE INDEX information_schema.mha_info_tables ON info_tables (table_name);
CREATE INDEX information_schema.mha_info_columns ON info_columns (table_name);
CREATE INDEX information_schema.mha_info_constraint_table ON info_table_constraints (table_name);
CREATE INDEX information_schema.mha_info_constraint ON info_table_constraints (constraint_name);
CREATE INDEX information_schema.mha_info_key_table ON info_key_column_usage (table_name);
CREATE INDEX information_schema.mha_info_key ON info_key_column_usage (constraint_name);
CREATE INDEX information_schema.mha_info_usage ON info_constraint_column_usage (constraint_name);
CREATE INDEX information_schema.mha_info_referential ON info_referential_constraints (constraint_name);

-- The rows of pg_get_keywords().
CREATE TABLE pg_catalog.mha_keyword (word TEXT);
INSERT INTO pg_catalog.mha_keyword SELECT value FROM json_each(mha_keywords());
