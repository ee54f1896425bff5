-- Default alerts for restored disks, cloned machines, diverged stores and skipped timelines. A user's rule of the same name is kept.
INSERT OR IGNORE INTO alert_rule (name, expression) VALUES
  ('disk-rolled-back', 'mha_group_instance_rolled_back > 0 warning'),
  ('node-cloned', 'mha_node_cloned > 0 critical'),
  ('store-diverged', 'mha_node_store_diverged > 0 critical'),
  ('timeline-skipped', 'mha_group_timeline_skipped > 0 warning');
