-- Shows the privileges on tables, after the objects or the roles have changed. Those of a dropped user match no role.

DELETE FROM pg_catalog.mha_grant;
WITH p (bit, letter, name) AS (VALUES (1, 'a', 'INSERT'), (2, 'r', 'SELECT'), (4, 'w', 'UPDATE'), (8, 'd', 'DELETE'), (16, 'D', 'TRUNCATE')),
  r (id, name) AS MATERIALIZED (SELECT CAST(value->>2 AS TEXT), value->>0 FROM json_each(mha_roles()))
INSERT INTO pg_catalog.mha_grant
  SELECT o.oid, r.name, p.name, p.letter, p.bit
  FROM pg_catalog.mha_object o CROSS JOIN json_each(o.notes, '$.grants') g CROSS JOIN r ON r.id = g.key CROSS JOIN p ON g.value & p.bit
  WHERE instr(o.sql, '"grants"') AND o.kind IN ('table', 'view');

UPDATE pg_catalog.pg_class SET relacl = NULL WHERE relacl IS NOT NULL;
WITH quoted (relid, item) AS (
    SELECT relid, iif(grantee GLOB '*[^a-zA-Z0-9_]*', '"' || replace(grantee, '"', '""') || '"', grantee) || '=' || group_concat(letter, '' ORDER BY bit) || '/mha'
    FROM pg_catalog.mha_grant GROUP BY relid, grantee),
  acl (relid, items) AS (SELECT relid, group_concat(iif(item GLOB '"*', json_quote(item), item) ORDER BY item) FROM quoted GROUP BY relid)
UPDATE pg_catalog.pg_class SET relacl = '{mha=arwdDxt/mha,' || items || '}' FROM acl WHERE oid = relid;

DELETE FROM information_schema.info_table_privileges;
DELETE FROM information_schema.info_role_table_grants;
DELETE FROM information_schema.info_column_privileges;
DELETE FROM information_schema.info_role_column_grants;
INSERT INTO information_schema.info_table_privileges
  SELECT 'mha', grantee, current_database(), 'public', o.name, privilege, 'NO', iif(privilege = 'SELECT', 'YES', 'NO')
  FROM pg_catalog.mha_grant JOIN pg_catalog.mha_object o ON o.oid = relid;
INSERT INTO information_schema.info_role_table_grants SELECT * FROM information_schema.info_table_privileges;
INSERT INTO information_schema.info_column_privileges
  SELECT 'mha', grantee, current_database(), 'public', o.name, attname, privilege, 'NO'
  FROM pg_catalog.mha_grant JOIN pg_catalog.mha_object o ON o.oid = relid JOIN pg_catalog.pg_attribute ON attrelid = relid AND attnum > 0
  WHERE privilege IN ('INSERT', 'SELECT', 'UPDATE');
INSERT INTO information_schema.info_role_column_grants SELECT * FROM information_schema.info_column_privileges;
