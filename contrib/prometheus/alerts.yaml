# Alert rules for Prometheus. Scrape /metrics of every node, as shown in docs/metrics.md. Each `runbook` annotation points into the
# manual, which the Debian package installs in /usr/share/doc/mha4rdb.
#
# Only the leader reports the series of groups and nodes. Their rules drop `instance`, so that an alert outlasts a change of leader,
# and those that wait 5 minutes or more also bridge the scrapes that an election misses.
groups:
  - name: mha4rdb
    rules:
      - alert: MhaClusterUnreachable
        expr: max by (job) (up{job=~"mha4rdb.*"} or (up and on (job, instance) last_over_time(mha_info[1d]))) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no node of job {{ $labels.job }} responds"
          runbook: docs/runbooks/alerts.md#mhaclusterunreachable
      - alert: MhaNoController
        expr: sum by (cluster) (mha_controller * on (instance) group_left (cluster) mha_info) < 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "cluster {{ $labels.cluster }} has no leader: there is no quorum, and failover is impossible"
          runbook: docs/runbooks/alerts.md#mhanocontroller-no-leader
      - alert: MhaNodeOffline
        expr: max without (instance) (mha_node_online == 0 unless mha_node_maintenance == 1)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} is unreachable"
          runbook: docs/runbooks/alerts.md#mhanodeoffline-node-offline
      - alert: MhaGroupWithoutPrimary
        expr: max without (instance) (mha_group_steady == 0 unless mha_group_health < 2 unless ignoring (reason) mha_health_reason{reason="stopped"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "group {{ $labels.group }} has no primary that serves clients: see mha-shell cluster status"
          runbook: docs/runbooks/alerts.md#mhagroupwithoutprimary-no-primary
      - alert: MhaGroupPaused
        expr: max without (instance) (last_over_time(mha_group_paused[1m]) == 1)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} has been paused for an hour: automatic failover is disabled"
          runbook: docs/runbooks/alerts.md#mhagrouppaused-group-paused
      - alert: MhaNoSynchronousStandby
        expr: max without (instance) (last_over_time(mha_group_sync_standbys[1m]) == 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} has no synchronous replica"
          runbook: docs/runbooks/alerts.md#mhanosynchronousstandby-sync-degraded
      - alert: MhaReplicaBehind
        expr: max without (instance) (last_over_time(mha_replica_lag_seconds[1m]) > 60)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the replica of group {{ $labels.group }} on {{ $labels.node }} is {{ $value | humanizeDuration }} behind"
          runbook: docs/runbooks/alerts.md#mhareplicabehind-replica-behind
      - alert: MhaReplicaNotReceiving
        expr: max without (instance) (last_over_time(mha_replica_receiving[1m]) == 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the replica of group {{ $labels.group }} on {{ $labels.node }} is not streaming"
          runbook: docs/runbooks/alerts.md#mhareplicanotreceiving
      - alert: MhaDiskRolledBack
        expr: max without (instance) (mha_group_instance_rolled_back == 1)
        labels: {severity: warning}
        annotations:
          summary: "the disk of group {{ $labels.group }} on {{ $labels.node }} was rolled back"
          runbook: docs/runbooks/alerts.md#mhadiskrolledback-disk-rolled-back
      - alert: MhaNodeCloned
        expr: max without (instance) (mha_node_cloned == 1)
        labels: {severity: critical}
        annotations:
          summary: "two hosts are running as node {{ $labels.node }}: shut down the clone"
          runbook: docs/runbooks/alerts.md#mhanodecloned-node-cloned
      - alert: MhaStoreDiverged
        expr: max without (instance) (mha_node_store_diverged == 1)
        labels: {severity: critical}
        annotations:
          summary: "the store on {{ $labels.node }} contradicts the cluster's and may have writes that the cluster has lost"
          runbook: docs/runbooks/alerts.md#mhastorediverged-store-diverged
      - alert: MhaTimelineSkipped
        expr: max without (instance) (mha_group_timeline_skipped == 1)
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} has skipped a timeline number: take a new base backup"
          runbook: docs/runbooks/alerts.md#mhatimelineskipped-timeline-skipped
      - alert: MhaLeaseLapsed
        expr: increase(mha_lease_lapses_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not renew the lease {{ $labels.lease }} in time: check for packet loss or a stalled host"
          runbook: docs/runbooks/alerts.md#mhaleaselapsed
      - alert: MhaFailover
        # The counter does not exist before a group's first failover, which the second part covers.
        expr: |
          max without (instance) (mha_operations_total{kind="failover"})
            - min without (instance) (min_over_time(mha_operations_total{kind="failover"}[10m])) > 0
          or (
            max without (instance) (mha_operations_total{kind="failover"}) > 0
              unless ignoring (instance) last_over_time(mha_operations_total[10m] offset 10m)
              and ignoring (instance, kind, result) (
                max without (instance) (mha_group_epoch) > min without (instance) (min_over_time(mha_group_epoch[10m]))
              )
          )
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} has failed over: see mha-shell group operations"
          runbook: docs/runbooks/alerts.md#mhafailover-failover
      - alert: MhaFailovers
        # The counter does not exist before a group's first failover, which the second part covers.
        expr: |
          max without (instance) (mha_operations_total{kind="failover"})
            - min without (instance) (min_over_time(mha_operations_total{kind="failover"}[1h])) > 2
          or (
            max without (instance) (mha_operations_total{kind="failover"}) > 2
              unless ignoring (instance) last_over_time(mha_operations_total[10m] offset 1h)
              and ignoring (instance, kind, result) last_over_time(mha_group_epoch[10m] offset 1h)
          )
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} has failed over three or more times within an hour"
          runbook: docs/runbooks/alerts.md#mhafailovers
      - alert: MhaStoreDiskFull
        expr: mha_store_disk_free_bytes < 500e6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the store's disk on {{ $labels.instance }} has only {{ $value | humanize1024 }}B free"
          runbook: docs/runbooks/alerts.md#mhastorediskfull-disk
      - alert: MhaStoreSlow
        expr: histogram_quantile(0.99, rate(mha_store_commit_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "store commits take {{ $value | humanizeDuration }} on {{ $labels.instance }}: check the disks and the network"
          runbook: docs/runbooks/alerts.md#mhastoreslow
      - alert: MhaReplicaUnfit
        expr: max without (instance) (mha_replica_unfit > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "the replica of group {{ $labels.group }} on {{ $labels.node }} is unfit to take over: {{ $labels.reason }}"
          runbook: docs/runbooks/alerts.md#mhareplicaunfit-replica-unfit
      - alert: MhaNodeInMaintenance
        expr: max without (instance) (last_over_time(mha_health_reason{reason="maintenance"}[1m]) > 0)
        for: 24h
        labels: {severity: info}
        annotations:
          summary: "node {{ $labels.node }} has been in maintenance for a day"
          runbook: docs/runbooks/alerts.md#mhanodeinmaintenance-node-maintenance
      # The remaining rules are generated by contrib/alert-rules.
      - alert: MhaGroupStopped
        expr: max without (instance) (last_over_time(mha_health_reason{reason="stopped"}[1m]) > 0)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} has been stopped for an hour"
          runbook: docs/runbooks/alerts.md#mhagroupstopped-group-stopped
      - alert: MhaVipDown
        expr: max without (instance) (mha_health_reason{reason="vip_down"} > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "clients cannot reach a VIP on {{ $labels.node }}"
          runbook: docs/runbooks/alerts.md#mhavipdown-vip-down
      - alert: MhaReadVipDown
        expr: max without (instance) (mha_health_reason{reason="read_vip_down"} > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "clients cannot reach the read-only VIP of group {{ $labels.group }}"
          runbook: docs/runbooks/alerts.md#mhareadvipdown-read-vip-down
      - alert: MhaAddressWrong
        expr: max without (instance) (mha_health_reason{reason="address_wrong"} > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} lacks its address, or was readdressed differently"
          runbook: docs/runbooks/alerts.md#mhaaddresswrong-address-wrong
      - alert: MhaStoreFailed
        expr: max without (instance) (mha_health_reason{reason="store_failed"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "the store on {{ $labels.node }} is not working"
          runbook: docs/runbooks/alerts.md#mhastorefailed-store-failed
      - alert: MhaStoreAtRisk
        expr: max without (instance) (last_over_time(mha_health_reason{reason="store_at_risk"}[1m]) > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "one more voter failure stops the store and automatic failover"
          runbook: docs/runbooks/alerts.md#mhastoreatrisk-store-at-risk
      - alert: MhaStoreBlocked
        expr: max without (instance) (mha_health_reason{reason="store_blocked"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "a session blocks the writes to the store"
          runbook: docs/runbooks/alerts.md#mhastoreblocked-store-blocked
      - alert: MhaHelperFailed
        expr: max without (instance) (mha_health_reason{reason="helper_failed"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "mha-dbd or mha-vipd on {{ $labels.node }} is not running"
          runbook: docs/runbooks/alerts.md#mhahelperfailed-helper-failed
      - alert: MhaVipUnavailable
        expr: max without (instance) (mha_health_reason{reason="vip_unavailable"} > 0)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} cannot serve a VIP, other nodes no longer reach it there, or another machine answers for it"
          runbook: docs/runbooks/alerts.md#mhavipunavailable-vip-unavailable
      - alert: MhaDataDisk
        expr: max without (instance) (mha_health_reason{reason="data_disk"} > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "the data disk of group {{ $labels.group }} on {{ $labels.node }} is full or not responding"
          runbook: docs/runbooks/alerts.md#mhadatadisk-data-disk
      - alert: MhaNotDurable
        expr: max without (instance) (mha_health_reason{reason="not_durable"} > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "commits of group {{ $labels.group }} on {{ $labels.node }} are not durable"
          runbook: docs/runbooks/alerts.md#mhanotdurable-not-durable
      - alert: MhaReplicaDown
        expr: max without (instance) (mha_health_reason{reason="replica_down"} > 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the replica of group {{ $labels.group }} on {{ $labels.node }} is not running"
          runbook: docs/runbooks/alerts.md#mhareplicadown-replica-down
      - alert: MhaReplicationBroken
        expr: max without (instance) (mha_health_reason{reason="replication_broken"} > 0)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "replication of group {{ $labels.group }} to {{ $labels.node }} is broken"
          runbook: docs/runbooks/alerts.md#mhareplicationbroken-replication-broken
      - alert: MhaPrimaryImpaired
        expr: max without (instance) (mha_health_reason{reason="primary_impaired"} > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "the primary of group {{ $labels.group }} on {{ $labels.node }} is impaired"
          runbook: docs/runbooks/alerts.md#mhaprimaryimpaired-primary-impaired
      - alert: MhaOperationFailed
        expr: max without (instance) (mha_health_reason{reason="operation_failed"} > 0)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "an operation on the instance of group {{ $labels.group }} on {{ $labels.node }} keeps failing"
          runbook: docs/runbooks/alerts.md#mhaoperationfailed-operation-failed
      - alert: MhaWraparound
        expr: max without (instance) (mha_health_reason{reason="wraparound"} > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "group {{ $labels.group }} is running out of transaction IDs: see mha-shell cluster status"
          runbook: docs/runbooks/alerts.md#mhawraparound-wraparound
      - alert: MhaNoFailover
        expr: max without (instance) (mha_health_reason{reason="no_failover"} > 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} would not fail over automatically"
          runbook: docs/runbooks/alerts.md#mhanofailover-no-failover
      - alert: MhaHealthUnknown
        expr: max without (instance) (last_over_time(mha_health_reason{reason="unknown"}[1m]) > 0)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} runs a release that is too old, and is ignored"
          runbook: docs/runbooks/alerts.md#mhahealthunknown-health-unknown
      - alert: MhaClockWrong
        expr: max without (instance) (mha_health_reason{reason="clock_wrong"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "the clock of {{ $labels.node }} is wrong, or apart from the others"
          runbook: docs/runbooks/alerts.md#mhaclockwrong-clock-wrong
      - alert: MhaCertificateRefused
        expr: max without (instance) (mha_health_reason{reason="certificate_refused"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "a certificate file of {{ $labels.node }} is not usable"
          runbook: docs/runbooks/alerts.md#mhacertificaterefused-certificate-refused
      - alert: MhaCertificateExpiring
        expr: max without (instance) (mha_health_reason{reason="certificate_expiring"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "a certificate expires within 30 days, or has expired"
          runbook: docs/runbooks/alerts.md#mhacertificateexpiring-certificate-expiring
      - alert: MhaBackupFailing
        expr: max without (instance) (mha_health_reason{reason="backup_failing"} > 0)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "backups are failing: see mha-shell backup list"
          runbook: docs/runbooks/alerts.md#mhabackupfailing-backup-failing
      - alert: MhaDiskLow
        expr: max without (instance) (mha_health_reason{reason="disk_low"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "a disk of group {{ $labels.group }} on {{ $labels.node }} is running out of space: see mha-shell cluster status"
          runbook: docs/runbooks/alerts.md#mhadisklow-disk-low
      - alert: MhaFileMissing
        expr: max without (instance) (mha_health_reason{reason="file_missing"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "the primary of group {{ $labels.group }} on {{ $labels.node }} lacks a file or library that its configuration names"
          runbook: docs/runbooks/alerts.md#mhafilemissing-file-missing
      - alert: MhaWatchdogUnusable
        expr: max without (instance) (mha_health_reason{reason="watchdog_unusable"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} cannot use its required watchdog, and so cannot be promoted"
          runbook: docs/runbooks/alerts.md#mhawatchdogunusable-watchdog-unusable
      - alert: MhaSlotLost
        expr: max without (instance) (mha_health_reason{reason="slot_lost"} > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "group {{ $labels.group }} has lost a permanent slot, and its consumer has missed changes"
          runbook: docs/runbooks/alerts.md#mhaslotlost-slot-lost
      - alert: MhaProgramReplaced
        expr: max without (instance) (mha_health_reason{reason="program_replaced"} > 0)
        for: 1m
        labels: {severity: info}
        annotations:
          summary: "the server of group {{ $labels.group }} on {{ $labels.node }} needs a restart to run its new program"
          runbook: docs/runbooks/alerts.md#mhaprogramreplaced-program-replaced
      - alert: MhaCertificateExpired
        expr: max without (instance) (mha_health_reason{reason="certificate_expired"} > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "the server of group {{ $labels.group }} on {{ $labels.node }} presents an expired certificate"
          runbook: docs/runbooks/alerts.md#mhacertificateexpired-certificate-expired
      - alert: MhaStuttering
        expr: max without (instance) (mha_health_reason{reason="stuttering"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "the instance of group {{ $labels.group }} on {{ $labels.node }} keeps stalling or dropping out"
          runbook: docs/runbooks/alerts.md#mhastuttering-stuttering
      - alert: MhaLinkBroken
        expr: max without (instance) (mha_health_reason{reason="link_broken"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} and another node cannot reach each other"
          runbook: docs/runbooks/alerts.md#mhalinkbroken-link-broken
      - alert: MhaProfileDiffers
        expr: max without (instance) (mha_health_reason{reason="profile_differs"} > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} has another timing profile than the leader"
          runbook: docs/runbooks/alerts.md#mhaprofilediffers-profile-differs
      - alert: MhaDataSetAside
        expr: max without (instance) (mha_health_reason{reason="data_set_aside"} > 0)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "data that group {{ $labels.group }} has set aside on {{ $labels.node }} may be the only copy of acknowledged commits"
          runbook: docs/runbooks/alerts.md#mhadatasetaside-data-set-aside
      - alert: MhaClientsRefused
        expr: max without (instance) (mha_health_reason{reason="clients_refused"} > 0)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} admits no client from another host"
          runbook: docs/runbooks/alerts.md#mhaclientsrefused-clients-refused
      - alert: MhaSettingsDiffer
        expr: max without (instance) (last_over_time(mha_health_reason{reason="settings_differ"}[1m]) > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a setting of group {{ $labels.group }} on {{ $labels.node }} differs from the primary's"
          runbook: docs/runbooks/alerts.md#mhasettingsdiffer-settings-differ
      - alert: MhaSinkFailing
        expr: max without (instance) (mha_health_reason{reason="sink_failing"} > 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "an alert sink does not accept notifications: see mha-shell cluster status"
          runbook: docs/runbooks/alerts.md#mhasinkfailing-sink-failing
