-- Removes the relations of mha_outdated from pg_catalog. catalog.sql then adds those that still exist.

INSERT INTO pg_catalog.mha_gone SELECT oid FROM pg_catalog.mha_object WHERE tbl IN pg_catalog.mha_outdated;
INSERT OR IGNORE INTO pg_catalog.mha_touched SELECT refid FROM pg_catalog.mha_constraint WHERE relid IN pg_catalog.mha_gone AND refid IS NOT NULL;
DELETE FROM pg_catalog.mha_pending WHERE oid IN pg_catalog.mha_gone;
INSERT INTO pg_catalog.mha_pending SELECT oid FROM pg_catalog.mha_gone g WHERE EXISTS (SELECT 1 FROM information_schema.info_tables WHERE rowid = g.oid << 28);
INSERT OR IGNORE INTO pg_catalog.mha_gone
  SELECT oid FROM pg_catalog.mha_index WHERE relid IN pg_catalog.mha_gone UNION ALL
  SELECT oid FROM pg_catalog.mha_sequence WHERE relid IN pg_catalog.mha_gone UNION ALL
  SELECT oid FROM pg_catalog.mha_constraint WHERE relid IN pg_catalog.mha_gone UNION ALL
  SELECT t.oid FROM pg_catalog.mha_object o JOIN pg_catalog.mha_type t ON t.oid IN (o.notes->>'oid', (o.notes->>'oid') + 1)
  WHERE o.oid IN pg_catalog.mha_gone AND o.kind = 'enum';

DELETE FROM pg_catalog.mha_object WHERE oid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.mha_type WHERE oid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.mha_column WHERE relid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.mha_sequence WHERE oid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.mha_identity WHERE relid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.mha_constraint WHERE oid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.mha_index WHERE oid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.mha_key WHERE indexid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.mha_use WHERE relid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_class WHERE oid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_type WHERE oid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_enum WHERE enumtypid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_attribute WHERE attrelid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_attrdef WHERE adrelid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_sequence WHERE seqrelid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_depend WHERE refobjid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_description WHERE objoid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_constraint WHERE oid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_index WHERE indexrelid IN pg_catalog.mha_gone;
DELETE FROM pg_catalog.pg_trigger WHERE oid IN pg_catalog.mha_gone;
