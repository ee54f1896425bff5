-- The default of default_transaction_isolation in the database config, and for each role. NULL: none is set.
ALTER TABLE secret_login ADD COLUMN isolation TEXT CHECK (isolation IN ('serializable', 'repeatable read', 'read committed', 'read uncommitted'));
ALTER TABLE secret_role ADD COLUMN isolation TEXT CHECK (isolation IN ('serializable', 'repeatable read', 'read committed', 'read uncommitted'));
