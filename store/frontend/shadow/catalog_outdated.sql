-- mha_outdated has the relations whose definitions have changed. Adds those whose rows in the catalog depend on them.

-- The columns of a view follow from what it reads. A quote in a name is doubled in the text.
WITH RECURSIVE o (name) AS (SELECT name FROM pg_catalog.mha_outdated UNION
  SELECT v.tbl FROM o CROSS JOIN pg_catalog.mha_object v ON v.kind = 'view' WHERE instr(lower(v.sql), lower(o.name)) OR o.name GLOB '*["''`]*')
INSERT OR IGNORE INTO pg_catalog.mha_outdated SELECT name FROM o;

INSERT OR IGNORE INTO pg_catalog.mha_outdated
  SELECT o.tbl FROM pg_catalog.mha_use u JOIN pg_catalog.mha_object o ON o.oid = u.relid WHERE u.name IN (SELECT name COLLATE NOCASE FROM pg_catalog.mha_outdated);

-- The labels of all enums are numbered in one series.
INSERT OR IGNORE INTO pg_catalog.mha_outdated
  SELECT tbl FROM pg_catalog.mha_object WHERE kind = 'enum' AND EXISTS (SELECT 1 FROM pg_catalog.mha_outdated WHERE name GLOB '_mha_enum_*');
