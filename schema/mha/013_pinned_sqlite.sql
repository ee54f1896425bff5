-- Changes no table. This version shows that no node uses its host's SQLite, so the store may hold what only the pinned one can read.

-- A certificate file that a node cannot use.
INSERT OR IGNORE INTO alert_rule (name, expression) VALUES
  ('certificate-refused', 'mha_health_reason{reason="certificate_refused"} > 0 for 30s warning');
