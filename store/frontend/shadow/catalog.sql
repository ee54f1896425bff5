-- Adds to pg_catalog the objects that are new in mha_object. The tables are there (catalog_tables.c) with what is the same in every
-- store (catalog_base.sql), and functions that read CREATE texts (catalog_functions.c). What is not set here keeps 0, '' or NULL.
--
-- Numbers (oid): 16384 + the rowid that the object has in the store's sqlite_master. A primary key that SQLite keeps without an index of its
-- own gets one here, numbered from 2^30; constraints are numbered from 2^29, 256 for each table, and its further ones from 2^31;
-- sequences from 3 * 2^29. For the rowids of pg_tables and its like, see remove_rows() in catalog.c.

INSERT INTO pg_catalog.mha_new SELECT oid FROM pg_catalog.mha_object WHERE tbl IN pg_catalog.mha_outdated;

-- The leases, revocations and histories are no part of the applications' schema, which tools dump, compare and drop.
DELETE FROM pg_catalog.mha_object WHERE oid IN pg_catalog.mha_new AND +kind = 'table' AND (name IN ('mha_lease', 'mha_lease_token', 'mha_revocation') OR name GLOB 'mha_history_*');

-- An enum, a trigger function, and a sequence that no column uses yet, is the note of a view.
DELETE FROM pg_catalog.mha_object WHERE oid IN pg_catalog.mha_new AND +kind = 'view' AND name GLOB '_mha_function_*';
UPDATE pg_catalog.mha_object SET kind = 'enum' WHERE oid IN pg_catalog.mha_new AND +kind = 'view' AND name GLOB '_mha_enum_*';
UPDATE pg_catalog.mha_object SET kind = 'sequence', name = substr(name, 15) WHERE oid IN pg_catalog.mha_new AND +kind = 'view' AND name GLOB '_mha_sequence_*';
INSERT INTO pg_catalog.pg_class (oid, relname, relnamespace, relowner, relpersistence, relkind, relispopulated, relreplident)
  SELECT oid, name, 2200, 10, 'p', 'S', 1, 'n' FROM pg_catalog.mha_object WHERE oid IN pg_catalog.mha_new AND kind = 'sequence';
WITH e (id, name) AS (SELECT notes->>'oid', notes->>'enum' FROM pg_catalog.mha_object WHERE oid IN pg_catalog.mha_new AND +kind = 'enum')
INSERT INTO pg_catalog.mha_type
  SELECT id, name, 4, 1, 'e', 'E', 0, 0, id + 1, 'enum_in', 'i', 'p', 0, quote_ident(name) FROM e
  UNION ALL SELECT id + 1, '_' || name, -1, 0, 'b', 'A', 0, id, 0, 'array_in', 'i', 'x', 0, quote_ident(name) || '[]' FROM e;
INSERT INTO pg_catalog.pg_type (oid, typname, typnamespace, typowner, typlen, typbyval, typtype, typcategory, typispreferred, typisdefined, typdelim, typelem,
    typarray, typinput, typalign, typstorage, typtypmod, typcollation)
  SELECT oid, name, iif(oid < 16384, 11, 2200), 10, len, byval, type, category, preferred, 1, ',', elem, array, input, align, storage, -1, collation FROM pg_catalog.mha_type
  WHERE oid NOT IN (SELECT oid FROM pg_catalog.pg_type);
INSERT INTO pg_catalog.pg_enum (enumtypid, enumsortorder, enumlabel)
  SELECT o.notes->>'oid', l.key + 1, l.value FROM pg_catalog.mha_object o, json_each(o.notes->'labels') l WHERE o.oid IN pg_catalog.mha_new AND +o.kind = 'enum';

INSERT INTO pg_catalog.mha_column
  SELECT o.oid, (c.value->>0) + 1, c.value->>1, c.value->>2, c.value->>3, c.value->>4, c.value->>5, c.value->>6, c.value->>7,
    o.notes->'columns'->(c.value->>0)
  FROM pg_catalog.mha_object o, json_each(mha_columns(o.name)) c WHERE o.oid IN pg_catalog.mha_new AND o.kind IN ('table', 'view');

-- Every rowid column has a sequence. It is a relation, and a serial column has a default, only in a table of the postgresql dialect;
-- elsewhere the column shows as an identity.
INSERT INTO pg_catalog.mha_sequence
  SELECT 1610612736 + o.oid, o.notes->>'sequence', o.oid, o.name, c.attnum, c.name, coalesce(c.note->>'type', 20), coalesce(c.note->>'start', 1),
    o.notes->>'dialect' IS NOT NULL, o.notes->>'dialect' IS NOT NULL AND c.note->>'auto' IS 'serial', c.note
  FROM pg_catalog.mha_object o JOIN pg_catalog.mha_column c ON c.relid = o.oid AND c.is_rowid
  WHERE o.oid IN pg_catalog.mha_new AND o.kind = 'table' AND o.notes->>'sequence' IS NOT NULL;
UPDATE pg_catalog.mha_column SET dflt = note->>'default' WHERE relid IN pg_catalog.mha_new AND note->>'default' IS NOT NULL;
UPDATE pg_catalog.mha_column SET dflt = NULL, is_rowid = 0 WHERE relid IN pg_catalog.mha_new AND note->>'default' = 'NULL'; -- TABLE_DEF_DROPPED
UPDATE pg_catalog.mha_column AS c SET dflt = 'nextval(' || quote(quote_ident(s.name)) || '::regclass)'
  FROM pg_catalog.mha_sequence s WHERE s.relid IN pg_catalog.mha_new AND s.is_serial AND s.relid = c.relid AND s.attnum = c.attnum;

INSERT INTO pg_catalog.mha_constraint (oid, relid, n, type, name, columns, info)
  SELECT iif(c.key < 256, 536870912 + (o.oid - 16384) * 256, 2147483648 + (o.oid - 16384) * 8192) + c.key, o.oid, c.key,
    c.value->>'type', c.value->>'name', c.value->'columns', c.value
  FROM pg_catalog.mha_object o, json_each(mha_constraints(o.sql)) c WHERE o.oid IN pg_catalog.mha_new AND o.kind = 'table';
UPDATE pg_catalog.mha_constraint AS c SET refid = (SELECT oid FROM pg_catalog.mha_object WHERE kind = 'table' AND name = c.info->>'table'),
    keys = (SELECT group_concat(attnum) FROM (SELECT a.attnum FROM json_each(c.columns) k JOIN pg_catalog.mha_column a ON a.relid = c.relid AND a.name = k.value ORDER BY k.key))
  WHERE relid IN pg_catalog.mha_new;
UPDATE pg_catalog.mha_constraint AS c SET refs = coalesce(c.info->'refs', (SELECT p.columns FROM pg_catalog.mha_constraint p WHERE p.relid = c.refid AND p.type = 'p'))
  WHERE relid IN pg_catalog.mha_new AND type = 'f';
INSERT OR IGNORE INTO pg_catalog.mha_use
  SELECT relid, info->>'table' FROM pg_catalog.mha_constraint WHERE relid IN pg_catalog.mha_new AND type = 'f' UNION ALL
  SELECT relid, '_mha_enum_' || (note->>'type' & ~1) FROM pg_catalog.mha_column WHERE relid IN pg_catalog.mha_new AND note->>'type' >= 16384;

INSERT INTO pg_catalog.mha_index
  SELECT o.oid, t.oid, o.name, o.name, l."unique", l.origin = 'pk', mha_one_line(mha_index_where(o.sql)), o.sql
  FROM pg_catalog.mha_object t CROSS JOIN pragma_index_list(t.name, 'main') l CROSS JOIN pg_catalog.mha_object o ON o.name = l.name AND o.kind = 'index'
  WHERE t.oid IN pg_catalog.mha_new AND t.kind = 'table';
-- SQLite makes one index for several constraints on the same columns, and none for INTEGER PRIMARY KEY.
UPDATE pg_catalog.mha_constraint AS c SET indexid = (SELECT i.oid FROM pg_catalog.mha_index i WHERE i.relid = c.relid AND i.sql IS NULL
    AND (SELECT lower(json_group_array(name)) FROM (SELECT name FROM pragma_index_xinfo(i.source, 'main') WHERE key ORDER BY seqno)) = lower(c.columns))
  WHERE relid IN pg_catalog.mha_new AND type IN ('p', 'u');
UPDATE pg_catalog.mha_index AS i SET (name, is_primary) = (SELECT coalesce(c.name, i.name), coalesce(c.type = 'p', i.is_primary)
    FROM (SELECT 1) LEFT JOIN pg_catalog.mha_constraint c ON c.relid = i.relid AND c.indexid = i.oid ORDER BY c.type, c.n)
  WHERE relid IN pg_catalog.mha_new AND sql IS NULL;
INSERT INTO pg_catalog.mha_index SELECT 1073741824 + relid, relid, name, NULL, 1, 1, NULL, NULL FROM pg_catalog.mha_constraint
  WHERE relid IN pg_catalog.mha_new AND type = 'p' AND indexid IS NULL;
UPDATE pg_catalog.mha_constraint SET indexid = 1073741824 + relid WHERE relid IN pg_catalog.mha_new AND type = 'p' AND indexid IS NULL;
INSERT OR IGNORE INTO pg_catalog.mha_new SELECT oid FROM pg_catalog.mha_index WHERE relid IN pg_catalog.mha_new;
UPDATE pg_catalog.mha_constraint AS c SET indexid = (SELECT u.indexid FROM pg_catalog.mha_constraint u
    WHERE u.relid = c.refid AND u.type IN ('p', 'u') AND lower(u.columns) = lower(c.refs) ORDER BY u.type LIMIT 1)
  WHERE relid IN pg_catalog.mha_new AND type = 'f';

INSERT OR IGNORE INTO pg_catalog.mha_key
  SELECT i.oid, k.key, CASE x.cid WHEN -2 THEN 0 WHEN -1 THEN (SELECT attnum FROM pg_catalog.mha_column a WHERE a.relid = i.relid AND a.is_rowid) ELSE x.cid + 1 END,
    mha_one_line(k.value->>'text'), k.value->>'is_desc'
  FROM pg_catalog.mha_index i, json_each(mha_index_keys(i.sql)) k, pragma_index_xinfo(i.source, 'main') x
  WHERE i.oid IN pg_catalog.mha_new AND i.sql IS NOT NULL AND x.seqno = k.key;
INSERT OR IGNORE INTO pg_catalog.mha_key
  SELECT c.indexid, k.key, a.attnum, quote_ident(a.name), 0
  FROM pg_catalog.mha_constraint c, json_each(c.columns) k JOIN pg_catalog.mha_column a ON a.relid = c.relid AND a.name = k.value
  WHERE c.relid IN pg_catalog.mha_new AND c.type IN ('p', 'u') AND c.indexid IS NOT NULL;

-- The catalogue proper.
INSERT INTO pg_catalog.pg_class (oid, relname, relnamespace, relowner, relam, relfilenode, reltuples, relhasindex, relpersistence, relkind, relnatts, relchecks,
    relhasrules, relispopulated, relreplident)
  SELECT o.oid, o.name, 2200, 10, iif(kind = 'table', 2, 0), iif(kind = 'table', o.oid, 0), -1, EXISTS (SELECT 1 FROM pg_catalog.mha_index i WHERE i.relid = o.oid), 'p',
    iif(kind = 'table', 'r', 'v'), (SELECT count(*) FROM pg_catalog.mha_column a WHERE a.relid = o.oid),
    (SELECT count(*) FROM pg_catalog.mha_constraint c WHERE c.relid = o.oid AND c.type = 'c'), kind = 'view', 1, iif(kind = 'table', 'd', 'n')
  FROM pg_catalog.mha_object o WHERE o.oid IN pg_catalog.mha_new AND kind IN ('table', 'view');
INSERT OR IGNORE INTO pg_catalog.mha_pending SELECT oid FROM pg_catalog.pg_class WHERE oid IN pg_catalog.mha_new AND relkind IN ('r', 'v');
INSERT OR IGNORE INTO pg_catalog.mha_touched
  SELECT oid FROM pg_catalog.pg_class WHERE oid IN pg_catalog.mha_new UNION ALL
  SELECT refid FROM pg_catalog.mha_constraint WHERE relid IN pg_catalog.mha_new AND refid IS NOT NULL;
UPDATE pg_catalog.pg_class AS r SET relhastriggers =
    EXISTS (SELECT 1 FROM pg_catalog.mha_object o JOIN pg_catalog.mha_object t ON t.tbl = o.tbl WHERE o.oid = r.oid AND t.kind = 'trigger') OR
    EXISTS (SELECT 1 FROM pg_catalog.mha_constraint c WHERE c.type = 'f' AND c.relid = r.oid) OR
    EXISTS (SELECT 1 FROM pg_catalog.mha_constraint c WHERE c.refid = r.oid)
  WHERE oid IN pg_catalog.mha_touched AND relkind IN ('r', 'v');
INSERT INTO pg_catalog.pg_class (oid, relname, relnamespace, relowner, relam, relfilenode, relpersistence, relkind, relnatts, relispopulated, relreplident)
  SELECT i.oid, i.name, 2200, 10, 403, i.oid, 'p', 'i', (SELECT count(*) FROM pg_catalog.mha_key k WHERE k.indexid = i.oid), 1, 'n' FROM pg_catalog.mha_index i
  WHERE i.oid IN pg_catalog.mha_new;

INSERT INTO pg_catalog.pg_attribute (attrelid, attname, atttypid, attstattarget, attlen, attnum, attcacheoff, atttypmod, attbyval, attalign, attstorage, attnotnull,
    atthasdef, attidentity, attgenerated, attislocal, attcollation)
  SELECT c.relid, c.name, t.oid, -1, t.len, c.attnum, -1, coalesce(c.note->>'typmod', mha_typmod(c.decl)), t.byval, t.align, t.storage, c.is_notnull OR c.pk > 0, c.dflt IS NOT NULL OR c.generated > 0,
    CASE WHEN NOT c.is_rowid OR (c.note->>'auto' IS 'serial' AND c.dflt IS NOT NULL) THEN '' WHEN c.note->>'auto' IS 'always' THEN 'a' ELSE 'd' END,
    iif(c.generated > 0, 's', ''), 1, t.collation
  FROM pg_catalog.mha_column c JOIN pg_catalog.mha_type t ON t.oid = coalesce((SELECT oid FROM pg_catalog.mha_type WHERE oid = c.note->>'type'), mha_type(c.decl))
  WHERE c.relid IN pg_catalog.mha_new;
INSERT INTO pg_catalog.pg_attribute (attrelid, attname, atttypid, attstattarget, attlen, attnum, attcacheoff, atttypmod, attbyval, attalign, attstorage, attislocal, attcollation)
  SELECT k.indexid, coalesce(a.attname, iif(substr(k.text, 1, instr(k.text, '(') - 1) GLOB '*[^A-Za-z0-9_]*' OR k.text NOT LIKE '_%(%', 'expr', substr(k.text, 1, instr(k.text, '(') - 1))), coalesce(a.atttypid, 25), -1, coalesce(a.attlen, -1), k.n + 1, -1, coalesce(a.atttypmod, -1), coalesce(a.attbyval, 0),
    coalesce(a.attalign, 'i'), coalesce(a.attstorage, 'x'), 1, coalesce(a.attcollation, 100)
  FROM pg_catalog.mha_key k JOIN pg_catalog.mha_index i ON i.oid = k.indexid LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = i.relid AND a.attnum = k.attnum
  WHERE k.indexid IN pg_catalog.mha_new;

INSERT INTO pg_catalog.pg_attrdef (oid, adrelid, adnum, adbin)
  SELECT (relid - 16384) * 4096 + attnum, relid, attnum,
    coalesce((SELECT mha_one_line(g.info->>'expr') FROM pg_catalog.mha_constraint g WHERE g.relid = c.relid AND g.type = 'g' AND g.keys = c.attnum), c.dflt)
  FROM pg_catalog.mha_column c WHERE relid IN pg_catalog.mha_new AND (dflt IS NOT NULL OR generated > 0);

INSERT INTO pg_catalog.pg_class (oid, relname, relnamespace, relowner, relfilenode, reltuples, relpersistence, relkind, relnatts, relispopulated, relreplident)
  SELECT oid, name, 2200, 10, oid, 1, 'p', 'S', 3, 1, 'n' FROM pg_catalog.mha_sequence WHERE relid IN pg_catalog.mha_new AND is_relation;
INSERT INTO pg_catalog.mha_identity
  SELECT relid, attnum, start, 1, coalesce(note->>'max', CASE type WHEN 21 THEN 32767 WHEN 23 THEN 2147483647 ELSE 9223372036854775807 END), coalesce(note->>'min', 1), 1, 0
  FROM pg_catalog.mha_sequence WHERE relid IN pg_catalog.mha_new;
INSERT INTO pg_catalog.pg_sequence (seqrelid, seqtypid, seqstart, seqincrement, seqmax, seqmin, seqcache, seqcycle)
  SELECT oid, type, seqstart, seqincrement, seqmax, seqmin, seqcache, seqcycle FROM pg_catalog.mha_sequence JOIN pg_catalog.mha_identity USING (relid)
  WHERE relid IN pg_catalog.mha_new AND is_relation;
INSERT INTO pg_catalog.pg_sequences (rowid, schemaname, sequencename, sequenceowner, data_type, start_value, min_value, max_value, increment_by, cycle, cache_size, last_value)
  SELECT s.relid << 28, 'public', s.name, 'mha', format_type(s.type, NULL), s.start, q.seqmin, q.seqmax, 1, 0, 1, NULL
  FROM pg_catalog.mha_sequence s JOIN pg_catalog.pg_sequence q ON q.seqrelid = s.oid WHERE s.relid IN pg_catalog.mha_new;
INSERT INTO pg_catalog.pg_depend (classid, objid, objsubid, refclassid, refobjid, refobjsubid, deptype)
  SELECT 1259, oid, 0, 1259, relid, attnum, iif(is_serial, 'a', 'i') FROM pg_catalog.mha_sequence WHERE relid IN pg_catalog.mha_new AND is_relation UNION ALL
  SELECT 2604, (relid - 16384) * 4096 + attnum, 0, 1259, oid, 0, 'n' FROM pg_catalog.mha_sequence WHERE relid IN pg_catalog.mha_new AND is_serial;

INSERT INTO pg_catalog.pg_description (objoid, classoid, objsubid, description)
  SELECT iif(kind = 'enum', notes->>'oid', oid), iif(kind = 'enum', 1247, 1259), 0, notes->>'comment' FROM pg_catalog.mha_object
  WHERE oid IN pg_catalog.mha_new AND notes->>'comment' IS NOT NULL UNION ALL
  SELECT relid, 1259, attnum, note->>'comment' FROM pg_catalog.mha_column WHERE relid IN pg_catalog.mha_new AND note->>'comment' IS NOT NULL UNION ALL
  SELECT oid, 1259, 0, note->>'sequence_comment' FROM pg_catalog.mha_sequence WHERE relid IN pg_catalog.mha_new AND note->>'sequence_comment' IS NOT NULL UNION ALL
  SELECT oid, 2606, 0, info->>'$.note.comment' FROM pg_catalog.mha_constraint WHERE relid IN pg_catalog.mha_new AND info->>'$.note.comment' IS NOT NULL UNION ALL
  SELECT indexid, 1259, 0, info->>'$.note.index_comment' FROM pg_catalog.mha_constraint WHERE relid IN pg_catalog.mha_new AND info->>'$.note.index_comment' IS NOT NULL;

INSERT INTO pg_catalog.pg_constraint (oid, conname, connamespace, contype, condeferrable, condeferred, convalidated, conrelid, conindid, confrelid, confupdtype,
    confdeltype, confmatchtype, conislocal, connoinherit, conkey, confkey, conbin)
  SELECT oid, name, 2200, type, coalesce(info->>'deferrable', 0), coalesce(info->>'deferred', 0), 1, relid, coalesce(indexid, 0), coalesce(refid, 0),
    coalesce(info->>'update', ''), coalesce(info->>'delete', ''), iif(type = 'f', 's', ''), 1, type <> 'c', '{' || keys || '}',
    '{' || (SELECT group_concat(attnum) FROM (SELECT a.attnum FROM json_each(c.refs) k JOIN pg_catalog.mha_column a ON a.relid = c.refid AND a.name = k.value ORDER BY k.key)) || '}',
    mha_one_line(info->>'expr')
  FROM pg_catalog.mha_constraint c WHERE relid IN pg_catalog.mha_new AND type <> 'g';

INSERT INTO pg_catalog.pg_index (indexrelid, indrelid, indnatts, indnkeyatts, indisunique, indisprimary, indimmediate, indisvalid, indisready, indislive, indkey,
    indcollation, indclass, indoption, indexprs, indpred)
  SELECT i.oid, i.relid, count(*), count(*), i.is_unique, i.is_primary, 1, 1, 1, 1, group_concat(k.attnum, ' '), group_concat(0, ' '), group_concat(0, ' '),
    group_concat(k.is_desc * 3, ' '), group_concat(iif(k.attnum = 0, k.text, NULL), ', '), i.pred
  FROM pg_catalog.mha_index i JOIN (SELECT * FROM pg_catalog.mha_key WHERE indexid IN pg_catalog.mha_new ORDER BY indexid, n) k ON k.indexid = i.oid GROUP BY i.oid;

INSERT INTO pg_catalog.pg_trigger (oid, tgrelid, tgname, tgtype, tgenabled)
  SELECT o.oid, t.oid, o.name, mha_trigger_type(o.sql), 'O'
  FROM pg_catalog.mha_object o JOIN pg_catalog.mha_object t ON t.name = o.tbl AND t.kind IN ('table', 'view') WHERE o.oid IN pg_catalog.mha_new AND o.kind = 'trigger';

REPLACE INTO pg_catalog.pg_tables (rowid, schemaname, tablename, tableowner, hasindexes, hasrules, hastriggers)
  SELECT oid << 28, 'public', relname, 'mha', relhasindex, relhasrules, relhastriggers FROM pg_catalog.pg_class WHERE oid IN pg_catalog.mha_touched AND relkind = 'r';
INSERT INTO pg_catalog.pg_statio_all_tables (rowid, relid, schemaname, relname)
  SELECT oid << 28, oid, 'public', name FROM pg_catalog.mha_object WHERE oid IN pg_catalog.mha_new AND kind = 'table';
INSERT INTO pg_catalog.pg_views (rowid, schemaname, viewname, viewowner, definition)
  SELECT oid << 28, 'public', name, 'mha', pg_get_viewdef(oid) FROM pg_catalog.mha_object WHERE oid IN pg_catalog.mha_new AND +kind = 'view';
INSERT INTO pg_catalog.pg_indexes (rowid, schemaname, tablename, indexname, indexdef)
  SELECT i.oid << 28, 'public', o.name, i.name, pg_get_indexdef(i.oid) FROM pg_catalog.mha_index i JOIN pg_catalog.mha_object o ON o.oid = i.relid WHERE i.oid IN pg_catalog.mha_new;

DELETE FROM pg_catalog.mha_outdated;
DELETE FROM pg_catalog.mha_gone;
DELETE FROM pg_catalog.mha_new;
DELETE FROM pg_catalog.mha_touched;
