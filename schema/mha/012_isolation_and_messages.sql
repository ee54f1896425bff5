-- The default of default_transaction_isolation in the database config, and for each role. NULL: none is set.
ALTER TABLE secret_login ADD COLUMN isolation TEXT CHECK (isolation IN ('serializable', 'repeatable read', 'read committed', 'read uncommitted'));
ALTER TABLE secret_role ADD COLUMN isolation TEXT CHECK (isolation IN ('serializable', 'repeatable read', 'read committed', 'read uncommitted'));

-- The ID and the arguments of a text that comes from the rule table (core/control/reason.h). '': not recorded.
ALTER TABLE event ADD COLUMN message TEXT NOT NULL DEFAULT '';
ALTER TABLE operation ADD COLUMN message TEXT NOT NULL DEFAULT '';
ALTER TABLE operation_phase ADD COLUMN message TEXT NOT NULL DEFAULT '';

-- Wrong clocks and expiring certificates.
INSERT OR IGNORE INTO alert_rule (name, expression) VALUES
  ('clock-wrong', 'mha_health_reason{reason="clock_wrong"} > 0 for 30s warning'),
  ('certificate-expiring', 'mha_health_reason{reason="certificate_expiring"} > 0 for 30s warning');

-- A stopped group raises this alert instead of no-primary.
INSERT OR IGNORE INTO alert_rule (name, expression) VALUES
  ('group-stopped', 'mha_health_reason{reason="stopped"} > 0 for 1h warning');

INSERT OR IGNORE INTO alert_rule (name, expression) VALUES
  ('wraparound', 'mha_health_reason{reason="wraparound"} > 0 for 30s critical');

INSERT OR IGNORE INTO alert_rule (name, expression) VALUES
  ('address-wrong', 'mha_health_reason{reason="address_wrong"} > 0 for 30s critical');
