# The alerts of Quorum, as a rules file of Prometheus (docs/operations/monitoring.md, "Alerts").
# The name of the scrape job must contain "quorum". The chart replaces that selector by its own job.
groups:
  - name: quorum-nodes
    rules:
      - alert: QuorumNotScraped
        expr: absent(up{job=~".*quorum.*"}) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no Quorum target."
          runbook: docs/operations/troubleshooting.md, "Prometheus finds no node"
      - alert: QuorumNodeDown
        expr: up{job=~".*quorum.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          runbook: docs/operations/troubleshooting.md, "A process has died"
      # Prometheus has no target for a pod without an address. A drained node has no voter, so it may be down.
      - alert: QuorumNodeMissing
        expr: |-
          quorum_peer_reachable{job=~".*quorum.*"} == 0
          and on (job, instance) (quorum_partitions_short_of_voters{job=~".*quorum.*"} > 0 or quorum_leaderless_partitions{job=~".*quorum.*"} > 0)
          unless on (job, peer) label_replace(quorum_node_info{job=~".*quorum.*"}, "peer", "$1", "node_id", "(.*)")
          unless on (job) up{job=~".*quorum.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach node {{ $labels.peer }}, and Prometheus has no address of that node."
          runbook: docs/operations/troubleshooting.md, "A process has died"
      - alert: QuorumNodeNotReady
        expr: quorum_ready{job=~".*quorum.*"} == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready."
          runbook: docs/operations/troubleshooting.md, "A node is not ready"
      - alert: QuorumLinkCut
        expr: |-
          quorum_peer_reachable{job=~".*quorum.*"} == 0
          and on (job, peer) label_replace(quorum_node_info{job=~".*quorum.*"}, "peer", "$1", "node_id", "(.*)")
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach node {{ $labels.peer }}, although that node runs."
          runbook: docs/operations/troubleshooting.md, "A node is not reached"
      - alert: QuorumAnswersMisrouted
        expr: rate(quorum_misrouted_answers_total{job=~".*quorum.*"}[3m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "An address that {{ $labels.instance }} uses leads to the wrong node."
          runbook: docs/operations/troubleshooting.md, "A node is not reached"
      - alert: QuorumClaimsRefused
        expr: rate(quorum_refused_claims_total{job=~".*quorum.*"}[3m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "An unknown node tells {{ $labels.instance }} that it leads a partition."
          runbook: docs/operations/troubleshooting.md, "A node does not belong here"
      - alert: QuorumAnswersRefused
        expr: rate(quorum_refused_answers_total{job=~".*quorum.*"}[3m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejects another node's responses."
          runbook: docs/operations/troubleshooting.md, "Peer responses are rejected or corrupt"
      - alert: QuorumFetchesDamaged
        expr: increase(quorum_damaged_fetches_total{job=~".*quorum.*"}[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Corrupt records arrived at {{ $labels.instance }}."
          runbook: docs/operations/troubleshooting.md, "Peer responses are rejected or corrupt"
      - alert: QuorumUpgradeUnfinished
        expr: |-
          quorum_format_level_max{job=~".*quorum.*"}
          - quorum_format_level{job=~".*quorum.*"} > 0
        for: 3d
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} supports a higher format level than the cluster has."
          runbook: docs/operations/troubleshooting.md, "An upgrade is not finished"
      - alert: QuorumBugSuspected
        expr: increase(quorum_bugs_total{job=~".*quorum.*"}[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} suspects a bug in itself."
          runbook: docs/operations/troubleshooting.md, "The node suspects a bug"
      - alert: QuorumLogLinesDropped
        expr: increase(quorum_dropped_log_lines_total{job=~".*quorum.*"}[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has dropped log lines."
          runbook: docs/operations/troubleshooting.md, "The node's log lacks lines"
  - name: quorum-partitions
    rules:
      - alert: QuorumPartitionsWithoutLeader
        expr: quorum_leaderless_partitions{job=~".*quorum.*"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no leader for {{ $value }} partitions."
          runbook: docs/operations/troubleshooting.md, "A partition has no leader"
      - alert: QuorumPartitionsAtLastMajority
        expr: max by (job) (quorum_partitions_at_last_majority{job=~".*quorum.*"}) > 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "The next failure stops {{ $value }} partitions."
          runbook: docs/operations/troubleshooting.md, "Partitions would lose their majority with one more node"
      - alert: QuorumPartitionsShortOfVoters
        expr: max by (job) (quorum_partitions_short_of_voters{job=~".*quorum.*"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions lack a healthy voter."
          runbook: docs/operations/troubleshooting.md, "Partitions would lose their majority with one more node"
      - alert: QuorumPartitionsRackAtRisk
        expr: max by (job) (quorum_partitions_rack_at_risk{job=~".*quorum.*"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The loss of one rack stops {{ $value }} partitions, although the racks allow a safer assignment."
          runbook: docs/operations/troubleshooting.md, "One rack holds a majority"
      - alert: QuorumReplicaLags
        expr: quorum_replica_lag_seconds_max{job=~".*quorum.*"} > 30
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A voter on {{ $labels.instance }} is {{ $value | humanizeDuration }} behind."
          runbook: docs/operations/troubleshooting.md, "A follower catches up slowly"
      - alert: QuorumReplicaQuarantined
        expr: quorum_quarantined_replicas{job=~".*quorum.*"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} are quarantined, and no rebuild has started."
          runbook: docs/operations/troubleshooting.md, "A replica is quarantined"
      - alert: QuorumReplicaRefilled
        expr: increase(quorum_refills_total{job=~".*quorum.*"}[1d]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A replica on {{ $labels.instance }} was rebuilt; its disk or memory may be faulty."
          runbook: docs/operations/troubleshooting.md, "A replica is quarantined"
      - alert: QuorumMovesUnfinished
        expr: max by (job) (quorum_partitions_moving{job=~".*quorum.*"}) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions are still being reassigned."
          runbook: docs/operations/troubleshooting.md, "Voters do not change"
      - alert: QuorumDrainUnfinished
        expr: quorum_draining{job=~".*quorum.*"} - quorum_drained{job=~".*quorum.*"} > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is draining and still has replicas."
          runbook: docs/operations/troubleshooting.md, "Voters do not change"
      - alert: QuorumCleanupBlocked
        expr: quorum_alarms{job=~".*quorum.*"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Logs on {{ $labels.instance }} cannot be trimmed: {{ $labels.alarm }}."
          runbook: docs/operations/troubleshooting.md, "A log grows although its topic has a cleanup policy"
  - name: quorum-disks
    rules:
      - alert: QuorumDiskFull
        expr: quorum_disk_room{job=~".*quorum.*"} < 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is below its low-water mark."
          runbook: docs/operations/troubleshooting.md, "STORAGE_FULL"
      - alert: QuorumDiskFilling
        expr: |-
          quorum_disk_free_bytes{job=~".*quorum.*"}
          / quorum_disk_size_bytes{job=~".*quorum.*"} < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free."
          runbook: docs/operations/troubleshooting.md, "STORAGE_FULL"
      - alert: QuorumDiskSlow
        expr: |-
          histogram_quantile(0.99, rate(quorum_sync_duration_seconds_bucket{job=~".*quorum.*", file="log"}[5m])) > 0.256
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Slow fsyncs on {{ $labels.instance }} take {{ $value | humanizeDuration }}."
          runbook: docs/operations/troubleshooting.md, "A disk is slow"
      - alert: QuorumDiskStalled
        expr: increase(quorum_disk_stalls_total{job=~".*quorum.*"}[10m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "An fsync on {{ $labels.instance }} took longer than the fetch timeout."
          runbook: docs/operations/troubleshooting.md, "A disk is slow"
      - alert: QuorumWritesStalled
        expr: rate(quorum_rocksdb_stall_seconds_total{job=~".*quorum.*"}[5m]) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes on {{ $labels.instance }} wait for flushes or compactions."
          runbook: docs/operations/troubleshooting.md, "A disk is slow"
      - alert: QuorumScrubLags
        expr: quorum_scrub_lag_seconds{job=~".*quorum.*"} > 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The scrub on {{ $labels.instance }} is {{ $value | humanizeDuration }} behind."
          runbook: docs/operations/troubleshooting.md, "The scrub is behind"
  - name: quorum-clients
    rules:
      - alert: QuorumAppendsSlow
        expr: |-
          histogram_quantile(0.99, rate(quorum_append_duration_seconds_bucket{job=~".*quorum.*", stage="whole"}[5m])) > 1.024
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Slow appends at {{ $labels.instance }} take {{ $value | humanizeDuration }}."
          runbook: docs/operations/troubleshooting.md, "Appends are slow"
      - alert: QuorumCallMemoryFull
        expr: |-
          quorum_call_memory_bytes{job=~".*quorum.*"}
          / quorum_call_memory_max_bytes{job=~".*quorum.*"} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} will soon throttle clients."
          runbook: docs/operations/troubleshooting.md, "THROTTLED"
      - alert: QuorumConnectionsDropped
        expr: increase(quorum_dropped_connections_total{job=~".*quorum.*"}[10m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has too few file descriptors for its clients."
          runbook: docs/operations/troubleshooting.md, "Clients are disconnected at once"
      - alert: QuorumPartitionsWithoutOwner
        expr: quorum_lead_partitions{job=~".*quorum.*", state="unowned"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions that {{ $labels.instance }} coordinates have no owner, although their groups have members."
          runbook: docs/operations/troubleshooting.md, "A partition has no owner"
  - name: quorum-security
    rules:
      - alert: QuorumKeyMemoryLow
        expr: quorum_key_table_bytes{job=~".*quorum.*"} / (quorum_key_table_limit_bytes{job=~".*quorum.*"} > 0) > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Keys take {{ $value | humanizePercentage }} of --table-memory on {{ $labels.instance }}."
          runbook: docs/operations/troubleshooting.md, "Keys do not fit the memory"
      - alert: QuorumKeyLimitNear
        # One alert for a node, because all its topics may share the limit.
        expr: max by (job, instance) (quorum_key_limit_used_ratio{job=~".*quorum.*"}) > 0.8
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Keys or leases use {{ $value | humanizePercentage }} of a limit on {{ $labels.instance }}. quorumctl doctor names the topic."
          runbook: docs/operations/troubleshooting.md, "Keys do not fit the memory"
      - alert: QuorumKeysDoNotFit
        expr: |-
          max_over_time(quorum_key_tables_too_large{job=~".*quorum.*"}[5m]) > 0
          and on (job, instance) quorum_key_table_limit_bytes{job=~".*quorum.*"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The keys of {{ $value }} partitions do not fit --table-memory on {{ $labels.instance }}, so List and conditions fail."
          runbook: docs/operations/troubleshooting.md, "Keys do not fit the memory"
      - alert: QuorumHistoryShort
        # One alert for a topic, so that it outlasts the moves of its leaders.
        expr: max by (job, topic) (quorum_history_shortfall_seconds{job=~".*quorum.*"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The history of {{ $labels.topic }} is {{ $value | humanizeDuration }} shorter than history.ms, because it has reached history.bytes."
          runbook: docs/operations/troubleshooting.md, "The history is too short"
      - alert: QuorumKeyExpiryLate
        expr: quorum_key_expiry_delay_seconds{job=~".*quorum.*"} > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A key on {{ $labels.instance }} has outlived its TTL by {{ $value | humanizeDuration }}."
          runbook: docs/operations/troubleshooting.md, "Leased keys do not expire"
      - alert: QuorumCertificateEndsSoon
        expr: |-
          quorum_certificate_expiry_seconds{job=~".*quorum.*"} - time()
          and quorum_certificate_renewal_seconds{job=~".*quorum.*"} <= time()
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.file }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          runbook: docs/operations/troubleshooting.md, "A certificate ends"
      - alert: QuorumCertificateEnds
        expr: |-
          quorum_certificate_expiry_seconds{job=~".*quorum.*"} - time() < 2 * 86400
          unless quorum_certificate_renewal_seconds{job=~".*quorum.*"} > time()
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.file }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          runbook: docs/operations/troubleshooting.md, "A certificate ends"
      - alert: QuorumCredentialsStale
        expr: quorum_credentials_stale{job=~".*quorum.*"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused new TLS or JWKS files, or its new certificate lacks a host."
          runbook: docs/operations/troubleshooting.md, "New credentials are not used"
      - alert: QuorumCallsDenied
        expr: rate(quorum_access_decisions_total{job=~".*quorum.*", decision="deny"}[5m]) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} denies {{ $value | humanize }} calls a second."
          runbook: docs/operations/troubleshooting.md, "Many calls are denied"
      - alert: QuorumNodesCallInPlaintext
        expr: |-
          rate(quorum_plaintext_calls_total{job=~".*quorum.*", caller="node"}[5m]) > 0
          and on (job, instance) quorum_credentials_stale{job=~".*quorum.*"}
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has certificates, but other nodes call it without TLS."
          runbook: docs/operations/troubleshooting.md, "Nodes call in plaintext"
  # These series come from kube-state-metrics. The chart replaces their selector by its own CronJob.
  - name: quorum-backups
    rules:
      # A backup is due while one runs, after one has failed, and while the CronJob is suspended.
      # With a tight schedule, one may always be running, so each success restarts the duration.
      - alert: QuorumBackupOverdue
        expr: |-
          group by (namespace, cronjob) (
            kube_cronjob_status_active{cronjob=~".*quorum.*-backup"} > 0
            or kube_cronjob_spec_suspend{cronjob=~".*quorum.*-backup"} > 0
            or (kube_cronjob_status_last_schedule_time{cronjob=~".*quorum.*-backup"}
              unless kube_cronjob_status_last_successful_time{cronjob=~".*quorum.*-backup"}
                >= kube_cronjob_status_last_schedule_time{cronjob=~".*quorum.*-backup"}))
          unless on (namespace, cronjob) time() - kube_cronjob_status_last_successful_time{cronjob=~".*quorum.*-backup"} < 600
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: "The CronJob {{ $labels.namespace }}/{{ $labels.cronjob }} is stuck, failing or suspended."
          runbook: docs/operations/troubleshooting.md, "A backup is overdue"
  # These series come from `quorumctl lag -o prometheus`, through a job of your own. Without them, the alert is silent.
  - name: quorum-consumers
    rules:
      # A report that is incomplete or old may hide a stuck group, so it fires too, without a group.
      # The labels of `lag --label` stay.
      - alert: QuorumConsumerGroupStuck
        expr: |-
          group without (partition) (
            quorumctl_consumer_lag_seconds > 600 or quorumctl_consumer_blocked == 1
            or quorumctl_lag_complete == 0 or time() - quorumctl_lag_timestamp_seconds > 600)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ if $labels.group }}The consumer group {{ $labels.group }} is blocked or far behind on {{ $labels.topic }}.
            {{- else }}The report of quorumctl lag on {{ $labels.instance }} is incomplete or old.{{ end }}
          runbook: docs/operations/troubleshooting.md, "A consumer group is stuck"
