-- An example of what an HCI appliance keeps in the store's `config` database: hosts, their disks, networks, virtual machines, volumes.
-- It is valid in both SQL dialects, but only the postgresql dialect enforces the columns' types. Load it through the VIP:
--   psql -v ON_ERROR_STOP=1 -1 -f schema/hci/schema.sql -f schema/hci/seed.sql "host=NODE port=5433 dbname=config"
-- Sizes are bytes. Loading it twice changes nothing.

CREATE TABLE IF NOT EXISTS settings (
  name        TEXT PRIMARY KEY,
  value       TEXT NOT NULL,
  description TEXT NOT NULL DEFAULT '',
  updated_at  TIMESTAMPTZ NOT NULL DEFAULT now()
);

CREATE TABLE IF NOT EXISTS hosts (
  id           SERIAL PRIMARY KEY,
  name         TEXT NOT NULL UNIQUE,
  address      INET NOT NULL UNIQUE,
  cpu_cores    INTEGER NOT NULL CHECK (cpu_cores > 0),
  memory_bytes BIGINT NOT NULL CHECK (memory_bytes > 0),
  state        TEXT NOT NULL DEFAULT 'online' CHECK (state IN ('online', 'maintenance', 'offline')),
  added_at     TIMESTAMPTZ NOT NULL DEFAULT now()
);

CREATE TABLE IF NOT EXISTS disks (
  id         SERIAL PRIMARY KEY,
  host_id    INTEGER NOT NULL REFERENCES hosts (id) ON DELETE CASCADE,
  device     TEXT NOT NULL,
  serial     TEXT NOT NULL UNIQUE,
  tier       TEXT NOT NULL CHECK (tier IN ('nvme', 'ssd', 'hdd')),
  size_bytes BIGINT NOT NULL CHECK (size_bytes > 0),
  health     TEXT NOT NULL DEFAULT 'ok' CHECK (health IN ('ok', 'degraded', 'failed')),
  UNIQUE (host_id, device)
);

CREATE TABLE IF NOT EXISTS networks (
  id      SERIAL PRIMARY KEY,
  name    TEXT NOT NULL UNIQUE,
  vlan    INTEGER CHECK (vlan BETWEEN 1 AND 4094),
  subnet  CIDR NOT NULL,
  gateway INET,
  mtu     INTEGER NOT NULL DEFAULT 1500 CHECK (mtu BETWEEN 576 AND 9216),
  purpose TEXT NOT NULL CHECK (purpose IN ('management', 'storage', 'tenant'))
);

CREATE TABLE IF NOT EXISTS vms (
  id           SERIAL PRIMARY KEY,
  name         TEXT NOT NULL UNIQUE,
  host_id      INTEGER REFERENCES hosts (id) ON DELETE SET NULL,
  cpu_cores    INTEGER NOT NULL CHECK (cpu_cores > 0),
  memory_bytes BIGINT NOT NULL CHECK (memory_bytes > 0),
  power        TEXT NOT NULL DEFAULT 'off' CHECK (power IN ('on', 'off', 'paused')),
  is_ha        BOOLEAN NOT NULL DEFAULT true,
  labels       JSONB NOT NULL DEFAULT '{}'
);

CREATE TABLE IF NOT EXISTS vm_interfaces (
  vm_id      INTEGER NOT NULL REFERENCES vms (id) ON DELETE CASCADE,
  position   INTEGER NOT NULL CHECK (position >= 0),
  network_id INTEGER NOT NULL REFERENCES networks (id),
  mac        MACADDR NOT NULL UNIQUE,
  address    INET,
  PRIMARY KEY (vm_id, position)
);

CREATE TABLE IF NOT EXISTS volumes (
  id         SERIAL PRIMARY KEY,
  name       TEXT NOT NULL UNIQUE,
  vm_id      INTEGER REFERENCES vms (id) ON DELETE SET NULL,
  size_bytes BIGINT NOT NULL CHECK (size_bytes > 0),
  replicas   INTEGER NOT NULL DEFAULT 2 CHECK (replicas BETWEEN 1 AND 3),
  tier       TEXT NOT NULL DEFAULT 'ssd' CHECK (tier IN ('nvme', 'ssd', 'hdd')),
  created_at TIMESTAMPTZ NOT NULL DEFAULT now()
);

CREATE TABLE IF NOT EXISTS volume_replicas (
  volume_id INTEGER NOT NULL REFERENCES volumes (id) ON DELETE CASCADE,
  disk_id   INTEGER NOT NULL REFERENCES disks (id),
  state     TEXT NOT NULL DEFAULT 'in_sync' CHECK (state IN ('in_sync', 'rebuilding', 'stale')),
  PRIMARY KEY (volume_id, disk_id)
);

CREATE INDEX IF NOT EXISTS vms_by_host ON vms (host_id);
CREATE INDEX IF NOT EXISTS volumes_by_vm ON volumes (vm_id);
CREATE INDEX IF NOT EXISTS volume_replicas_by_disk ON volume_replicas (disk_id);

DROP VIEW IF EXISTS host_capacity;
CREATE VIEW host_capacity AS
SELECT h.name,
       h.state,
       h.cpu_cores,
       sum(part.cpu_cores) AS cpu_cores_used,
       h.memory_bytes,
       sum(part.memory_bytes) AS memory_bytes_used,
       sum(part.disk_bytes) AS disk_bytes
FROM hosts h
JOIN (SELECT id AS host_id, 0 AS cpu_cores, 0 AS memory_bytes, 0 AS disk_bytes FROM hosts
      UNION ALL SELECT host_id, cpu_cores, memory_bytes, 0 FROM vms WHERE power = 'on'
      UNION ALL SELECT host_id, 0, 0, size_bytes FROM disks WHERE health = 'ok') part ON part.host_id = h.id
GROUP BY h.name, h.state, h.cpu_cores, h.memory_bytes;
