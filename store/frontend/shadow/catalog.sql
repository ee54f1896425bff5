-- Fills pg_catalog from the schema in "main". The tables are there (catalog_tables.c) with what is the same in every
-- store (catalog_base.sql), and functions that read CREATE texts (catalog_functions.c). What is not set here keeps 0, '' or NULL.
--
-- Numbers (oid): 16384 + the rowid that the object has in the store's sqlite_master. A primary key that SQLite keeps without an index of its
-- own gets one here, numbered from 2^30; constraints are numbered from 2^29, 256 for each table; sequences from 3 * 2^29.

-- What there is in the store.
CREATE TABLE pg_catalog.mha_id (name TEXT, is_trigger INTEGER, id, PRIMARY KEY (name, is_trigger)) WITHOUT ROWID;
INSERT OR IGNORE INTO pg_catalog.mha_id SELECT value->>1, value->>0, value->>2 FROM json_each(mha_ids());
CREATE TABLE pg_catalog.mha_object (oid INTEGER PRIMARY KEY, kind, name COLLATE NOCASE, tbl COLLATE NOCASE, sql, notes);
CREATE INDEX pg_catalog.mha_object_name ON mha_object (name);
CREATE INDEX pg_catalog.mha_object_tbl ON mha_object (tbl);
INSERT OR IGNORE INTO pg_catalog.mha_object
  SELECT 16384 + i.id, s.type, s.name, s.tbl_name, s.sql, mha_notes(s.sql)
  FROM main.sqlite_schema s CROSS JOIN pg_catalog.mha_id i ON i.name = s.name AND i.is_trigger = (s.type = 'trigger')
  WHERE s.name NOT LIKE 'sqlite~_%' ESCAPE '~' OR s.name LIKE 'sqlite~_autoindex~_%' ESCAPE '~';

-- An enum, a trigger function, and a sequence that no column uses yet, is the note of a view.
DELETE FROM pg_catalog.mha_object WHERE kind = 'view' AND name GLOB '_mha_function_*';
UPDATE pg_catalog.mha_object SET kind = 'enum' WHERE kind = 'view' AND name GLOB '_mha_enum_*';
UPDATE pg_catalog.mha_object SET kind = 'sequence', name = substr(name, 15) WHERE kind = 'view' AND name GLOB '_mha_sequence_*';
INSERT INTO pg_catalog.pg_class (oid, relname, relnamespace, relowner, relpersistence, relkind, relispopulated, relreplident)
  SELECT oid, name, 2200, 10, 'p', 'S', 1, 'n' FROM pg_catalog.mha_object WHERE kind = 'sequence';
WITH e (id, name) AS (SELECT notes->>'oid', notes->>'enum' FROM pg_catalog.mha_object WHERE kind = 'enum')
INSERT INTO pg_catalog.mha_type
  SELECT id, name, 4, 1, 'e', 'E', 0, 0, id + 1, 'enum_in', 'i', 'p', 0, quote_ident(name) FROM e
  UNION ALL SELECT id + 1, '_' || name, -1, 0, 'b', 'A', 0, id, 0, 'array_in', 'i', 'x', 0, quote_ident(name) || '[]' FROM e;
INSERT INTO pg_catalog.pg_type (oid, typname, typnamespace, typowner, typlen, typbyval, typtype, typcategory, typispreferred, typisdefined, typdelim, typelem,
    typarray, typinput, typalign, typstorage, typtypmod, typcollation)
  SELECT oid, name, iif(oid < 16384, 11, 2200), 10, len, byval, type, category, preferred, 1, ',', elem, array, input, align, storage, -1, collation FROM pg_catalog.mha_type;
INSERT INTO pg_catalog.pg_enum (enumtypid, enumsortorder, enumlabel)
  SELECT o.notes->>'oid', l.key + 1, l.value FROM pg_catalog.mha_object o, json_each(o.notes->'labels') l WHERE o.kind = 'enum';

CREATE TABLE pg_catalog.mha_column (relid INTEGER, attnum INTEGER, name TEXT COLLATE NOCASE, decl, is_notnull, dflt, pk, generated, is_rowid, note,
  PRIMARY KEY (relid, attnum));
INSERT INTO pg_catalog.mha_column
  SELECT o.oid, (c.value->>0) + 1, c.value->>1, c.value->>2, c.value->>3, c.value->>4, c.value->>5, c.value->>6, c.value->>7,
    o.notes->'columns'->(c.value->>0)
  FROM pg_catalog.mha_object o, json_each(mha_columns(o.name)) c WHERE o.kind IN ('table', 'view');

-- Every rowid column has a sequence. It is a relation, and a serial column has a default, only in a table of the postgresql dialect;
-- elsewhere the column shows as an identity.
CREATE TABLE pg_catalog.mha_sequence (oid INTEGER PRIMARY KEY, name, relid INTEGER, tbl, attnum, attname COLLATE NOCASE, type, start, is_relation, is_serial, note);
INSERT INTO pg_catalog.mha_sequence
  SELECT 1610612736 + o.oid, o.notes->>'sequence', o.oid, o.name, c.attnum, c.name, coalesce(c.note->>'type', 20), coalesce(c.note->>'start', 1),
    o.notes->>'dialect' IS NOT NULL, o.notes->>'dialect' IS NOT NULL AND c.note->>'auto' IS 'serial', c.note
  FROM pg_catalog.mha_object o JOIN pg_catalog.mha_column c ON c.relid = o.oid AND c.is_rowid WHERE o.kind = 'table' AND o.notes->>'sequence' IS NOT NULL;
UPDATE pg_catalog.mha_column SET dflt = coalesce(note->>'default', dflt);
UPDATE pg_catalog.mha_column SET dflt = NULL, is_rowid = 0 WHERE note->>'default' = 'NULL'; -- TABLE_DEF_DROPPED
UPDATE pg_catalog.mha_column AS c SET dflt = 'nextval(' || quote(quote_ident(s.name)) || '::regclass)'
  FROM pg_catalog.mha_sequence s WHERE s.is_serial AND s.relid = c.relid AND s.attnum = c.attnum;

CREATE TABLE pg_catalog.mha_constraint (oid INTEGER PRIMARY KEY, relid INTEGER, type, name, columns, info, keys, refid INTEGER, refs, indexid INTEGER);
CREATE INDEX pg_catalog.mha_constraint_relid ON mha_constraint (relid);
CREATE INDEX pg_catalog.mha_constraint_refid ON mha_constraint (refid);
INSERT INTO pg_catalog.mha_constraint (oid, relid, type, name, columns, info)
  SELECT 536870912 + (o.oid - 16384) * 256 + c.key, o.oid, c.value->>'type', c.value->>'name', c.value->'columns', c.value
  FROM pg_catalog.mha_object o, json_each(mha_constraints(o.sql)) c WHERE o.kind = 'table';
UPDATE pg_catalog.mha_constraint AS c SET refid = (SELECT oid FROM pg_catalog.mha_object WHERE kind = 'table' AND name = c.info->>'table'),
    keys = (SELECT group_concat(attnum) FROM (SELECT a.attnum FROM json_each(c.columns) k JOIN pg_catalog.mha_column a ON a.relid = c.relid AND a.name = k.value ORDER BY k.key));
UPDATE pg_catalog.mha_constraint AS c SET refs = coalesce(c.info->'refs', (SELECT p.columns FROM pg_catalog.mha_constraint p WHERE p.relid = c.refid AND p.type = 'p'))
  WHERE type = 'f';

CREATE TABLE pg_catalog.mha_index (oid INTEGER PRIMARY KEY, relid INTEGER, name, source, is_unique, is_primary, pred, sql);
CREATE INDEX pg_catalog.mha_index_relid ON mha_index (relid);
INSERT INTO pg_catalog.mha_index
  SELECT o.oid, t.oid, o.name, o.name, l."unique", l.origin = 'pk', mha_one_line(mha_index_where(o.sql)), o.sql
  FROM pg_catalog.mha_object o JOIN pg_catalog.mha_object t ON t.kind = 'table' AND t.name = o.tbl, pragma_index_list(t.name, 'main') l
  WHERE o.kind = 'index' AND l.name = o.name;
-- SQLite makes one index for several constraints on the same columns, and none for INTEGER PRIMARY KEY.
UPDATE pg_catalog.mha_constraint AS c SET indexid = (SELECT i.oid FROM pg_catalog.mha_index i WHERE i.relid = c.relid AND i.sql IS NULL
    AND (SELECT lower(json_group_array(name)) FROM (SELECT name FROM pragma_index_xinfo(i.source, 'main') WHERE key ORDER BY seqno)) = lower(c.columns))
  WHERE type IN ('p', 'u');
UPDATE pg_catalog.mha_index AS i SET name = c.name, is_primary = c.type = 'p' FROM (SELECT * FROM pg_catalog.mha_constraint ORDER BY type DESC) c WHERE c.indexid = i.oid;
INSERT INTO pg_catalog.mha_index SELECT 1073741824 + relid, relid, name, NULL, 1, 1, NULL, NULL FROM pg_catalog.mha_constraint WHERE type = 'p' AND indexid IS NULL;
UPDATE pg_catalog.mha_constraint SET indexid = 1073741824 + relid WHERE type = 'p' AND indexid IS NULL;
UPDATE pg_catalog.mha_constraint AS c SET indexid = (SELECT u.indexid FROM pg_catalog.mha_constraint u
    WHERE u.relid = c.refid AND u.type IN ('p', 'u') AND lower(u.columns) = lower(c.refs) ORDER BY u.type LIMIT 1) WHERE type = 'f';

CREATE TABLE pg_catalog.mha_key (indexid INTEGER, n INTEGER, attnum, text, is_desc, PRIMARY KEY (indexid, n));
INSERT OR IGNORE INTO pg_catalog.mha_key
  SELECT i.oid, k.key, CASE x.cid WHEN -2 THEN 0 WHEN -1 THEN (SELECT attnum FROM pg_catalog.mha_column a WHERE a.relid = i.relid AND a.is_rowid) ELSE x.cid + 1 END,
    mha_one_line(k.value->>'text'), k.value->>'is_desc'
  FROM pg_catalog.mha_index i, json_each(mha_index_keys(i.sql)) k, pragma_index_xinfo(i.source, 'main') x WHERE i.sql IS NOT NULL AND x.seqno = k.key;
INSERT OR IGNORE INTO pg_catalog.mha_key
  SELECT c.indexid, k.key, a.attnum, quote_ident(a.name), 0
  FROM pg_catalog.mha_constraint c, json_each(c.columns) k JOIN pg_catalog.mha_column a ON a.relid = c.relid AND a.name = k.value
  WHERE c.type IN ('p', 'u') AND c.indexid IS NOT NULL;

-- The catalogue proper.
INSERT INTO pg_catalog.pg_class (oid, relname, relnamespace, relowner, relam, relfilenode, reltuples, relhasindex, relpersistence, relkind, relnatts, relchecks,
    relhasrules, relhastriggers, relispopulated, relreplident)
  SELECT o.oid, o.name, 2200, 10, iif(kind = 'table', 2, 0), iif(kind = 'table', o.oid, 0), -1, EXISTS (SELECT 1 FROM pg_catalog.mha_index i WHERE i.relid = o.oid), 'p',
    iif(kind = 'table', 'r', 'v'), (SELECT count(*) FROM pg_catalog.mha_column a WHERE a.relid = o.oid),
    (SELECT count(*) FROM pg_catalog.mha_constraint c WHERE c.relid = o.oid AND c.type = 'c'), kind = 'view',
    EXISTS (SELECT 1 FROM pg_catalog.mha_object t WHERE t.kind = 'trigger' AND t.tbl = o.name) OR
      EXISTS (SELECT 1 FROM pg_catalog.mha_constraint c WHERE c.type = 'f' AND c.relid = o.oid) OR
      EXISTS (SELECT 1 FROM pg_catalog.mha_constraint c WHERE c.type = 'f' AND c.refid = o.oid), 1, iif(kind = 'table', 'd', 'n')
  FROM pg_catalog.mha_object o WHERE kind IN ('table', 'view');
INSERT INTO pg_catalog.pg_class (oid, relname, relnamespace, relowner, relam, relfilenode, relpersistence, relkind, relnatts, relispopulated, relreplident)
  SELECT i.oid, i.name, 2200, 10, 403, i.oid, 'p', 'i', (SELECT count(*) FROM pg_catalog.mha_key k WHERE k.indexid = i.oid), 1, 'n' FROM pg_catalog.mha_index i;

INSERT INTO pg_catalog.pg_attribute (attrelid, attname, atttypid, attstattarget, attlen, attnum, attcacheoff, atttypmod, attbyval, attalign, attstorage, attnotnull,
    atthasdef, attidentity, attgenerated, attislocal, attcollation)
  SELECT c.relid, c.name, t.oid, -1, t.len, c.attnum, -1, coalesce(c.note->>'typmod', mha_typmod(c.decl)), t.byval, t.align, t.storage, c.is_notnull OR c.pk > 0, c.dflt IS NOT NULL OR c.generated > 0,
    CASE WHEN NOT c.is_rowid OR (c.note->>'auto' IS 'serial' AND c.dflt IS NOT NULL) THEN '' WHEN c.note->>'auto' IS 'always' THEN 'a' ELSE 'd' END,
    iif(c.generated > 0, 's', ''), 1, t.collation
  FROM pg_catalog.mha_column c JOIN pg_catalog.mha_type t ON t.oid = coalesce((SELECT oid FROM pg_catalog.mha_type WHERE oid = c.note->>'type'), mha_type(c.decl));
INSERT INTO pg_catalog.pg_attribute (attrelid, attname, atttypid, attstattarget, attlen, attnum, attcacheoff, atttypmod, attbyval, attalign, attstorage, attislocal, attcollation)
  SELECT k.indexid, coalesce(a.attname, iif(substr(k.text, 1, instr(k.text, '(') - 1) GLOB '*[^A-Za-z0-9_]*' OR k.text NOT LIKE '_%(%', 'expr', substr(k.text, 1, instr(k.text, '(') - 1))), coalesce(a.atttypid, 25), -1, coalesce(a.attlen, -1), k.n + 1, -1, coalesce(a.atttypmod, -1), coalesce(a.attbyval, 0),
    coalesce(a.attalign, 'i'), coalesce(a.attstorage, 'x'), 1, coalesce(a.attcollation, 100)
  FROM pg_catalog.mha_key k JOIN pg_catalog.mha_index i ON i.oid = k.indexid LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = i.relid AND a.attnum = k.attnum;

INSERT INTO pg_catalog.pg_attrdef (oid, adrelid, adnum, adbin)
  SELECT (relid - 16384) * 4096 + attnum, relid, attnum,
    coalesce((SELECT mha_one_line(g.info->>'expr') FROM pg_catalog.mha_constraint g WHERE g.relid = c.relid AND g.type = 'g' AND g.keys = c.attnum), c.dflt)
  FROM pg_catalog.mha_column c WHERE dflt IS NOT NULL OR generated > 0;

INSERT INTO pg_catalog.pg_class (oid, relname, relnamespace, relowner, relfilenode, reltuples, relpersistence, relkind, relnatts, relispopulated, relreplident)
  SELECT oid, name, 2200, 10, oid, 1, 'p', 'S', 3, 1, 'n' FROM pg_catalog.mha_sequence WHERE is_relation;
-- Like pg_sequence, but also with those that are no relation (statement/idiom.c).
CREATE TABLE pg_catalog.mha_identity (relid INTEGER, attnum INTEGER, seqstart INTEGER, seqincrement INTEGER, seqmax INTEGER, seqmin INTEGER, seqcache INTEGER, seqcycle BOOLEAN);
INSERT INTO pg_catalog.mha_identity
  SELECT relid, attnum, start, 1, coalesce(note->>'max', CASE type WHEN 21 THEN 32767 WHEN 23 THEN 2147483647 ELSE 9223372036854775807 END), coalesce(note->>'min', 1), 1, 0
  FROM pg_catalog.mha_sequence;
INSERT INTO pg_catalog.pg_sequence (seqrelid, seqtypid, seqstart, seqincrement, seqmax, seqmin, seqcache, seqcycle)
  SELECT oid, type, seqstart, seqincrement, seqmax, seqmin, seqcache, seqcycle FROM pg_catalog.mha_sequence JOIN pg_catalog.mha_identity USING (relid) WHERE is_relation;
INSERT INTO pg_catalog.pg_sequences (schemaname, sequencename, sequenceowner, data_type, start_value, min_value, max_value, increment_by, cycle, cache_size, last_value)
  SELECT 'public', s.name, 'mha', format_type(s.type, NULL), s.start, q.seqmin, q.seqmax, 1, 0, 1, NULL
  FROM pg_catalog.mha_sequence s JOIN pg_catalog.pg_sequence q ON q.seqrelid = s.oid;
INSERT INTO pg_catalog.pg_depend (classid, objid, objsubid, refclassid, refobjid, refobjsubid, deptype)
  SELECT 1259, oid, 0, 1259, relid, attnum, iif(is_serial, 'a', 'i') FROM pg_catalog.mha_sequence WHERE is_relation UNION ALL
  SELECT 2604, (relid - 16384) * 4096 + attnum, 0, 1259, oid, 0, 'n' FROM pg_catalog.mha_sequence WHERE is_serial;

INSERT INTO pg_catalog.pg_description (objoid, classoid, objsubid, description)
  SELECT iif(kind = 'enum', notes->>'oid', oid), iif(kind = 'enum', 1247, 1259), 0, notes->>'comment' FROM pg_catalog.mha_object WHERE notes->>'comment' IS NOT NULL UNION ALL
  SELECT relid, 1259, attnum, note->>'comment' FROM pg_catalog.mha_column WHERE note->>'comment' IS NOT NULL UNION ALL
  SELECT oid, 1259, 0, note->>'sequence_comment' FROM pg_catalog.mha_sequence WHERE note->>'sequence_comment' IS NOT NULL UNION ALL
  SELECT oid, 2606, 0, info->>'$.note.comment' FROM pg_catalog.mha_constraint WHERE info->>'$.note.comment' IS NOT NULL UNION ALL
  SELECT indexid, 1259, 0, info->>'$.note.index_comment' FROM pg_catalog.mha_constraint WHERE info->>'$.note.index_comment' IS NOT NULL;

INSERT INTO pg_catalog.pg_constraint (oid, conname, connamespace, contype, condeferrable, condeferred, convalidated, conrelid, conindid, confrelid, confupdtype,
    confdeltype, confmatchtype, conislocal, connoinherit, conkey, confkey, conbin)
  SELECT oid, name, 2200, type, coalesce(info->>'deferrable', 0), coalesce(info->>'deferred', 0), 1, relid, coalesce(indexid, 0), coalesce(refid, 0),
    coalesce(info->>'update', ''), coalesce(info->>'delete', ''), iif(type = 'f', 's', ''), 1, type <> 'c', '{' || keys || '}',
    '{' || (SELECT group_concat(attnum) FROM (SELECT a.attnum FROM json_each(c.refs) k JOIN pg_catalog.mha_column a ON a.relid = c.refid AND a.name = k.value ORDER BY k.key)) || '}',
    mha_one_line(info->>'expr')
  FROM pg_catalog.mha_constraint c WHERE type <> 'g';

INSERT INTO pg_catalog.pg_index (indexrelid, indrelid, indnatts, indnkeyatts, indisunique, indisprimary, indimmediate, indisvalid, indisready, indislive, indkey,
    indcollation, indclass, indoption, indexprs, indpred)
  SELECT i.oid, i.relid, count(*), count(*), i.is_unique, i.is_primary, 1, 1, 1, 1, group_concat(k.attnum, ' '), group_concat(0, ' '), group_concat(0, ' '),
    group_concat(k.is_desc * 3, ' '), group_concat(iif(k.attnum = 0, k.text, NULL), ', '), i.pred
  FROM pg_catalog.mha_index i JOIN (SELECT * FROM pg_catalog.mha_key ORDER BY indexid, n) k ON k.indexid = i.oid GROUP BY i.oid;

INSERT INTO pg_catalog.pg_trigger (oid, tgrelid, tgname, tgtype, tgenabled)
  SELECT o.oid, t.oid, o.name, mha_trigger_type(o.sql), 'O'
  FROM pg_catalog.mha_object o JOIN pg_catalog.mha_object t ON t.name = o.tbl AND t.kind IN ('table', 'view') WHERE o.kind = 'trigger';

INSERT INTO pg_catalog.pg_tables (schemaname, tablename, tableowner, hasindexes, hasrules, hastriggers, rowsecurity)
  SELECT n.nspname, c.relname, 'mha', c.relhasindex, c.relhasrules, c.relhastriggers, 0 FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
  WHERE relkind = 'r';
INSERT INTO pg_catalog.pg_statio_all_tables SELECT oid, 'public', name FROM pg_catalog.mha_object WHERE kind = 'table';
INSERT INTO pg_catalog.pg_views (schemaname, viewname, viewowner, definition)
  SELECT 'public', name, 'mha', pg_get_viewdef(oid) FROM pg_catalog.mha_object WHERE kind = 'view';
INSERT INTO pg_catalog.pg_indexes (schemaname, tablename, indexname, indexdef)
  SELECT 'public', o.name, i.name, pg_get_indexdef(i.oid) FROM pg_catalog.mha_index i JOIN pg_catalog.mha_object o ON o.oid = i.relid;
