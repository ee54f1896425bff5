-- Default alerts for servers that fail a fitness check, and for a blocked store. A user's rule of the same name is kept.
INSERT OR IGNORE INTO alert_rule (name, expression) VALUES
  ('store-blocked', 'mha_health_reason{reason="store_blocked"} > 0 for 30s warning'),
  ('replica-unfit', 'mha_replica_unfit > 0 for 30s warning'),
  ('backup-failing', 'mha_health_reason{reason="backup_failing"} > 0 for 1m warning'),
  ('primary-impaired', 'mha_health_reason{reason="primary_impaired"} > 0 for 30s critical');
