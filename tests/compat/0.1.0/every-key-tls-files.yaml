cluster: lab
node: n1
address: 10.77.0.11
state_dir: @DIR@/state
run_dir: @DIR@/run
vip_allow: @DIR@/vip.allow
tls: {mode: files, ca: @DIR@/state/tls/ca.pem, cert: @DIR@/state/tls/node.pem, key: @DIR@/state/tls/node.key, server: @DIR@/state/tls/node.pem}
nodes:
  - {name: n1, address: 10.77.0.11}
  - {name: arb, address: 10.77.0.9, role: arbiter, failure_domain: rack2, peer_port: 7410, raft_port: 7411, sql_port: 5434}
