# /etc/mha4rdb/node.yaml of a host with data. node.yaml(5) explains every line; `mhad --config /etc/mha4rdb/node.yaml --check` reads it.
cluster: site-a
node: n1
address: 10.77.0.11
user: mha

# An address that is where the primary is. /etc/mha4rdb/vip.allow must allow it.
vips:
  - {address: 10.77.0.100, owner: "group:main"}

instances:
  - group: main
    engine: postgresql
    data_dir: /var/lib/postgresql/mha/main
    port: 5432
    os_user: postgres
    durability: sync
    hba: ["host all all 10.77.0.0/24 scram-sha-256"]
