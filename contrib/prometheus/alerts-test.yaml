# promtool test rules alerts-test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - {series: 'mha_node_online{node="n3"}', values: '1x4 0x20'}
      - {series: 'mha_node_maintenance{node="n3"}', values: '0x24'}
      - {series: 'mha_node_online{node="n4"}', values: '0x24'}
      - {series: 'mha_node_maintenance{node="n4"}', values: '1x24'}
      - {series: 'mha_info{cluster="lab", instance="n1"}', values: '1x24'}
      - {series: 'mha_controller{instance="n1"}', values: '0x24'}
      - {series: 'mha_lease_lapses_total{lease="group:main", instance="n1"}', values: '0x8 1x16'}
      - {series: 'mha_group_steady{group="main"}', values: '0x24'}
      - {series: 'mha_group_health{group="main"}', values: '0x12 2x12'}
    alert_rule_test:
      - {eval_time: 2m, alertname: MhaGroupWithoutPrimary, exp_alerts: []}
      - eval_time: 5m
        alertname: MhaGroupWithoutPrimary
        exp_alerts:
          - exp_labels: {severity: critical, group: main}
            exp_annotations:
              summary: "group main has no primary that serves clients: see mha-shell cluster status"
              runbook: docs/runbooks/alerts.md#mhagroupwithoutprimary-no-primary
      - {eval_time: 1m, alertname: MhaNodeOffline, exp_alerts: []}
      - eval_time: 5m
        alertname: MhaNodeOffline
        exp_alerts:
          - exp_labels: {severity: warning, node: n3}
            exp_annotations:
              summary: "node n3 is unreachable"
              runbook: docs/runbooks/alerts.md#mhanodeoffline-node-offline
      - eval_time: 5m
        alertname: MhaNoController
        exp_alerts:
          - exp_labels: {severity: critical, cluster: lab}
            exp_annotations:
              summary: "cluster lab has no leader: there is no quorum, and failover is impossible"
              runbook: docs/runbooks/alerts.md#mhanocontroller-no-leader
      - eval_time: 5m
        alertname: MhaLeaseLapsed
        exp_alerts:
          - exp_labels: {severity: warning, lease: "group:main", instance: n1}
            exp_annotations:
              summary: "n1 could not renew the lease group:main in time: check for packet loss or a stalled host"
              runbook: docs/runbooks/alerts.md#mhaleaselapsed
