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
  # All nodes are down. The job "db" is recognized by what it reported before.
  - interval: 1m
    input_series:
      - {series: 'up{job="mha4rdb", instance="n1"}', values: '0x20'}
      - {series: 'up{job="mha4rdb", instance="n2"}', values: '1x5 0x15'}
      - {series: 'up{job="db", instance="n3"}', values: '1x5 0x15'}
      - {series: 'mha_info{job="db", instance="n3"}', values: '1x5 stale'}
      - {series: 'up{job="web", instance="w1"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: MhaClusterUnreachable, exp_alerts: []}
      - eval_time: 20m
        alertname: MhaClusterUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, job: mha4rdb}
            exp_annotations:
              summary: "no node of job mha4rdb responds"
              runbook: docs/runbooks/alerts.md#mhaclusterunreachable
          - exp_labels: {severity: critical, job: db}
            exp_annotations:
              summary: "no node of job db responds"
              runbook: docs/runbooks/alerts.md#mhaclusterunreachable
  # The leader changes, and one scrape finds none.
  - interval: 15s
    input_series:
      - {series: 'mha_group_sync_standbys{group="main", instance="n1"}', values: '0x12 stale'}
      - {series: 'mha_group_sync_standbys{group="main", instance="n2"}', values: '_x14 0x12 1x10'}
    alert_rule_test:
      - eval_time: 6m
        alertname: MhaNoSynchronousStandby
        exp_alerts:
          - exp_labels: {severity: warning, group: main}
            exp_annotations:
              summary: "group main has no synchronous replica"
              runbook: docs/runbooks/alerts.md#mhanosynchronousstandby-sync-degraded
      - {eval_time: 7m, alertname: MhaNoSynchronousStandby, exp_alerts: []}
  # Each failover also changes the leader. The group "new" has had none before, and "calm" has none now.
  - interval: 5m
    input_series:
      - {series: 'mha_group_epoch{group="new", instance="n1"}', values: '1x12 stale'}
      - {series: 'mha_group_epoch{group="calm", instance="n1"}', values: '9x12 stale'}
      - {series: 'mha_operations_total{group="main", kind="failover", instance="n1"}', values: '4x12 stale'}
      - {series: 'mha_operations_total{group="main", kind="failover", instance="n2"}', values: '_x13 5 stale 7x14'}
      - {series: 'mha_operations_total{group="main", kind="failover", instance="n3"}', values: '_x14 6 stale'}
      - {series: 'mha_operations_total{group="new", kind="failover", instance="n2"}', values: '_x13 1 stale 3x14'}
      - {series: 'mha_operations_total{group="new", kind="failover", instance="n3"}', values: '_x14 2 stale'}
      - {series: 'mha_operations_total{group="calm", kind="failover", instance="n1"}', values: '8x12 stale'}
      - {series: 'mha_operations_total{group="calm", kind="failover", instance="n2"}', values: '_x13 8x16'}
    alert_rule_test:
      - {eval_time: 71m, alertname: MhaFailovers, exp_alerts: []}
      - eval_time: 76m
        alertname: MhaFailovers
        exp_alerts:
          - exp_labels: {severity: warning, kind: failover, group: main}
            exp_annotations:
              summary: "group main has failed over three or more times within an hour"
              runbook: docs/runbooks/alerts.md#mhafailovers
          - exp_labels: {severity: warning, kind: failover, group: new}
            exp_annotations:
              summary: "group new has failed over three or more times within an hour"
              runbook: docs/runbooks/alerts.md#mhafailovers
      - {eval_time: 140m, alertname: MhaFailovers, exp_alerts: []}
  # The first failover of a, and the fourth of b, both with a change of leader. Prometheus has only just begun to scrape c.
  - interval: 15s
    input_series:
      - {series: 'mha_group_epoch{group="a", instance="n1"}', values: '1x8 stale'}
      - {series: 'mha_group_epoch{group="a", instance="n2"}', values: '_x10 2x80'}
      - {series: 'mha_operations_total{group="a", kind="failover", result="ok", instance="n2"}', values: '_x10 1x80'}
      - {series: 'mha_operations_total{group="b", kind="failover", result="ok", instance="n1"}', values: '3x8 stale'}
      - {series: 'mha_operations_total{group="b", kind="failover", result="ok", instance="n2"}', values: '_x10 4x80'}
      - {series: 'mha_group_epoch{group="c", instance="n2"}', values: '7x90'}
      - {series: 'mha_operations_total{group="c", kind="failover", result="ok", instance="n2"}', values: '5x90'}
    alert_rule_test:
      - {eval_time: 2m, alertname: MhaFailover, exp_alerts: []}
      - eval_time: 3m
        alertname: MhaFailover
        exp_alerts:
          - exp_labels: {severity: warning, group: a, kind: failover, result: ok}
            exp_annotations:
              summary: "group a has failed over: see mha-shell group operations"
              runbook: docs/runbooks/alerts.md#mhafailover-failover
          - exp_labels: {severity: warning, group: b, kind: failover, result: ok}
            exp_annotations:
              summary: "group b has failed over: see mha-shell group operations"
              runbook: docs/runbooks/alerts.md#mhafailover-failover
      - {eval_time: 15m, alertname: MhaFailover, exp_alerts: []}
