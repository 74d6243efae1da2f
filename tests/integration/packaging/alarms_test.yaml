# For `promtool test rules`. Each case has a node "bad" just above the threshold of an alarm, and a
# node "good" at or below it. The alarm must fire for the first only, and not before its duration.
rule_files: [../../../deploy/chart/monitoring/rules.yaml]
evaluation_interval: 1m
tests:
  - name: QuorumNotScraped
    interval: 1m
    input_series:
      - {series: 'up{job="other",instance="a"}', values: 1+0x30}
      - {series: 'up{job="quorum",instance="good"}', values: _x20 1+0x9}
    promql_expr_test:
      - {eval_time: 9m, expr: &NotScraped 'count by (job, instance) (ALERTS{alertname="QuorumNotScraped",alertstate="firing"})'}
      - {eval_time: 10m, expr: *NotScraped, exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 25m, expr: *NotScraped}
  - name: QuorumNodeDown
    interval: 1m
    input_series:
      - {series: 'up{job="quorum",instance="bad"}', values: 0+0x40}
      - {series: 'up{job="quorum",instance="good"}', values: 1+0x40}
    promql_expr_test:
      - {eval_time: 4m, expr: &NodeDown 'count by (job, instance) (ALERTS{alertname="QuorumNodeDown",alertstate="firing"})'}
      - {eval_time: 5m, expr: *NodeDown, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumNodeMissing
    interval: 1m
    input_series:
      - {series: 'quorum_peer_reachable{job="quorum",instance="bad",peer="3"}', values: 0+0x9}
      - {series: 'quorum_partitions_short_of_voters{job="quorum",instance="bad"}', values: 1+0x9}
      - {series: 'quorum_peer_reachable{job="quorum",instance="cut",peer="2"}', values: 0+0x9}
      - {series: 'quorum_partitions_short_of_voters{job="quorum",instance="cut"}', values: 1+0x9}
      - {series: 'quorum_node_info{job="quorum",instance="good",node_id="2"}', values: 1+0x9}
      - {series: 'quorum_peer_reachable{job="quorum-drained",instance="good",peer="4"}', values: 0+0x9}
      - {series: 'quorum_partitions_short_of_voters{job="quorum-drained",instance="good"}', values: 0+0x9}
      - {series: 'quorum_peer_reachable{job="quorum-down",instance="good",peer="3"}', values: 0+0x9}
      - {series: 'quorum_partitions_short_of_voters{job="quorum-down",instance="good"}', values: 1+0x9}
      - {series: 'up{job="quorum-down",instance="down"}', values: 0+0x9}
    promql_expr_test:
      - {eval_time: 4m, expr: &NodeMissing 'count by (job, instance) (ALERTS{alertname="QuorumNodeMissing",alertstate="firing"})'}
      - {eval_time: 5m, expr: *NodeMissing, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumNodeNotReady
    interval: 1m
    input_series:
      - {series: 'quorum_ready{job="quorum",instance="bad"}', values: 0+0x40}
      - {series: 'quorum_ready{job="quorum",instance="good"}', values: 1+0x40}
    promql_expr_test:
      - {eval_time: 29m, expr: &NodeNotReady 'count by (job, instance) (ALERTS{alertname="QuorumNodeNotReady",alertstate="firing"})'}
      - {eval_time: 30m, expr: *NodeNotReady, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumLinkCut
    interval: 1m
    input_series:
      - {series: 'quorum_peer_reachable{job="quorum",instance="bad",peer="2"}', values: 0+0x9}
      - {series: 'quorum_peer_reachable{job="quorum",instance="good",peer="2"}', values: 1+0x9}
      - {series: 'quorum_peer_reachable{job="quorum",instance="good",peer="3"}', values: 0+0x9}
      - {series: 'quorum_node_info{job="quorum",instance="good",node_id="2"}', values: 1+0x9}
    promql_expr_test:
      - {eval_time: 4m, expr: &LinkCut 'count by (job, instance) (ALERTS{alertname="QuorumLinkCut",alertstate="firing"})'}
      - {eval_time: 5m, expr: *LinkCut, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumAnswersMisrouted
    interval: 1m
    input_series:
      - {series: 'quorum_misrouted_answers_total{job="quorum",instance="bad"}', values: 0+5x40}
      - {series: 'quorum_misrouted_answers_total{job="quorum",instance="good"}', values: 0 0 500+0x40}
    promql_expr_test:
      - {eval_time: 10m, expr: &AnswersMisrouted 'count by (job, instance) (ALERTS{alertname="QuorumAnswersMisrouted",alertstate="firing"})'}
      - {eval_time: 11m, expr: *AnswersMisrouted, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumClaimsRefused
    interval: 1m
    input_series:
      - {series: 'quorum_refused_claims_total{job="quorum",instance="bad"}', values: 0+5x40}
      - {series: 'quorum_refused_claims_total{job="quorum",instance="good"}', values: 0 0 500+0x40}
    promql_expr_test:
      - {eval_time: 10m, expr: &ClaimsRefused 'count by (job, instance) (ALERTS{alertname="QuorumClaimsRefused",alertstate="firing"})'}
      - {eval_time: 11m, expr: *ClaimsRefused, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumAnswersRefused
    interval: 1m
    input_series:
      - {series: 'quorum_refused_answers_total{job="quorum",instance="bad"}', values: 0+5x40}
      - {series: 'quorum_refused_answers_total{job="quorum",instance="good"}', values: 0 0 500+0x40}
    promql_expr_test:
      - {eval_time: 30m, expr: &AnswersRefused 'count by (job, instance) (ALERTS{alertname="QuorumAnswersRefused",alertstate="firing"})'}
      - {eval_time: 31m, expr: *AnswersRefused, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumFetchesDamaged
    interval: 1m
    input_series:
      - {series: 'quorum_damaged_fetches_total{job="quorum",instance="bad"}', values: 7 7 8+0x40}
      - {series: 'quorum_damaged_fetches_total{job="quorum",instance="good"}', values: 7+0x40}
    promql_expr_test:
      - {eval_time: 2m, expr: &FetchesDamaged 'count by (job, instance) (ALERTS{alertname="QuorumFetchesDamaged",alertstate="firing"})'}
      - {eval_time: 3m, expr: *FetchesDamaged, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumBugSuspected
    interval: 1m
    input_series:
      - {series: 'quorum_bugs_total{job="quorum",instance="bad"}', values: 7 7 8+0x40}
      - {series: 'quorum_bugs_total{job="quorum",instance="good"}', values: 7+0x40}
    promql_expr_test:
      - {eval_time: 2m, expr: &BugSuspected 'count by (job, instance) (ALERTS{alertname="QuorumBugSuspected",alertstate="firing"})'}
      - {eval_time: 3m, expr: *BugSuspected, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumLogLinesDropped
    interval: 1m
    input_series:
      - {series: 'quorum_dropped_log_lines_total{job="quorum",instance="bad"}', values: 7 7 8+0x40}
      - {series: 'quorum_dropped_log_lines_total{job="quorum",instance="good"}', values: 7+0x40}
    promql_expr_test:
      - {eval_time: 2m, expr: &LogLinesDropped 'count by (job, instance) (ALERTS{alertname="QuorumLogLinesDropped",alertstate="firing"})'}
      - {eval_time: 3m, expr: *LogLinesDropped, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumPartitionsWithoutLeader
    interval: 1m
    input_series:
      - {series: 'quorum_leaderless_partitions{job="quorum",instance="bad"}', values: 1+0x40}
      - {series: 'quorum_leaderless_partitions{job="quorum",instance="good"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 0m, expr: &PartitionsWithoutLeader 'count by (job, instance) (ALERTS{alertname="QuorumPartitionsWithoutLeader",alertstate="firing"})'}
      - {eval_time: 1m, expr: *PartitionsWithoutLeader, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumPartitionsAtLastMajority
    interval: 1m
    input_series:
      - {series: 'quorum_partitions_at_last_majority{job="quorum",instance="bad"}', values: 1+0x40}
      - {series: 'quorum_partitions_at_last_majority{job="quorum-good",instance="good"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 29m, expr: &PartitionsAtLastMajority 'count by (job, instance) (ALERTS{alertname="QuorumPartitionsAtLastMajority",alertstate="firing"})'}
      - {eval_time: 30m, expr: *PartitionsAtLastMajority, exp_samples: [{labels: '{job="quorum"}', value: 1}]}
  - name: QuorumPartitionsShortOfVoters
    interval: 1m
    input_series:
      - {series: 'quorum_partitions_short_of_voters{job="quorum",instance="bad"}', values: 1+0x70}
      - {series: 'quorum_partitions_short_of_voters{job="quorum-good",instance="good"}', values: 0+0x70}
    promql_expr_test:
      - {eval_time: 59m, expr: &PartitionsShortOfVoters 'count by (job, instance) (ALERTS{alertname="QuorumPartitionsShortOfVoters",alertstate="firing"})'}
      - {eval_time: 60m, expr: *PartitionsShortOfVoters, exp_samples: [{labels: '{job="quorum"}', value: 1}]}
  - name: QuorumPartitionsRackAtRisk
    interval: 1m
    input_series:
      # Only the controller counts, so the alert must outlast a change of the controller.
      - {series: 'quorum_partitions_rack_at_risk{job="quorum",instance="bad"}', values: 1+0x14 0+0x25}
      - {series: 'quorum_partitions_rack_at_risk{job="quorum",instance="next"}', values: 0+0x14 1+0x19 0+0x5}
      - {series: 'quorum_partitions_rack_at_risk{job="quorum-good",instance="good"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 29m, expr: &PartitionsRackAtRisk 'count by (job, instance) (ALERTS{alertname="QuorumPartitionsRackAtRisk",alertstate="firing"})'}
      - {eval_time: 30m, expr: *PartitionsRackAtRisk, exp_samples: [{labels: '{job="quorum"}', value: 1}]}
      - {eval_time: 35m, expr: *PartitionsRackAtRisk}
  - name: QuorumReplicaLags
    interval: 1m
    input_series:
      - {series: 'quorum_replica_lag_seconds_max{job="quorum",instance="bad"}', values: 31+0x40}
      - {series: 'quorum_replica_lag_seconds_max{job="quorum",instance="good"}', values: 30+0x40}
    promql_expr_test:
      - {eval_time: 14m, expr: &ReplicaLags 'count by (job, instance) (ALERTS{alertname="QuorumReplicaLags",alertstate="firing"})'}
      - {eval_time: 15m, expr: *ReplicaLags, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumReplicaQuarantined
    interval: 1m
    input_series:
      - {series: 'quorum_quarantined_replicas{job="quorum",instance="bad"}', values: 1+0x40}
      - {series: 'quorum_quarantined_replicas{job="quorum",instance="good"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 4m, expr: &ReplicaQuarantined 'count by (job, instance) (ALERTS{alertname="QuorumReplicaQuarantined",alertstate="firing"})'}
      - {eval_time: 5m, expr: *ReplicaQuarantined, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumReplicaRefilled
    interval: 1m
    input_series:
      - {series: 'quorum_refills_total{job="quorum",instance="bad"}', values: 7 7 8+0x40}
      - {series: 'quorum_refills_total{job="quorum",instance="good"}', values: 7+0x40}
    promql_expr_test:
      - {eval_time: 2m, expr: &ReplicaRefilled 'count by (job, instance) (ALERTS{alertname="QuorumReplicaRefilled",alertstate="firing"})'}
      - {eval_time: 3m, expr: *ReplicaRefilled, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumCleanupBlocked
    interval: 1m
    input_series:
      - {series: 'quorum_alarms{job="quorum",instance="bad"}', values: 1+0x40}
      - {series: 'quorum_alarms{job="quorum",instance="good"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 14m, expr: &CleanupBlocked 'count by (job, instance) (ALERTS{alertname="QuorumCleanupBlocked",alertstate="firing"})'}
      - {eval_time: 15m, expr: *CleanupBlocked, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumDiskFull
    interval: 1m
    input_series:
      - {series: 'quorum_disk_room{job="quorum",instance="bad"}', values: 1+0x40}
      - {series: 'quorum_disk_room{job="quorum",instance="good"}', values: 2+0x40}
    promql_expr_test:
      - {eval_time: 0m, expr: &DiskFull 'count by (job, instance) (ALERTS{alertname="QuorumDiskFull",alertstate="firing"})'}
      - {eval_time: 1m, expr: *DiskFull, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumDiskFilling
    interval: 1m
    input_series:
      - {series: 'quorum_disk_free_bytes{job="quorum",instance="bad"}', values: 99+0x40}
      - {series: 'quorum_disk_free_bytes{job="quorum",instance="good"}', values: 100+0x40}
      - {series: 'quorum_disk_size_bytes{job="quorum",instance="bad"}', values: 1000+0x40}
      - {series: 'quorum_disk_size_bytes{job="quorum",instance="good"}', values: 1000+0x40}
    promql_expr_test:
      - {eval_time: 14m, expr: &DiskFilling 'count by (job, instance) (ALERTS{alertname="QuorumDiskFilling",alertstate="firing"})'}
      - {eval_time: 15m, expr: *DiskFilling, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumDiskSlow
    interval: 1m
    input_series:
      - {series: 'quorum_sync_duration_seconds_bucket{job="quorum",instance="bad",file="log",le="0.256"}', values: 0+97x40}
      - {series: 'quorum_sync_duration_seconds_bucket{job="quorum",instance="good",file="log",le="0.256"}', values: 0+100x40}
      - {series: 'quorum_sync_duration_seconds_bucket{job="quorum",instance="bad",file="log",le="0.512"}', values: 0+100x40}
      - {series: 'quorum_sync_duration_seconds_bucket{job="quorum",instance="good",file="log",le="0.512"}', values: 0+100x40}
      - {series: 'quorum_sync_duration_seconds_bucket{job="quorum",instance="bad",file="log",le="+Inf"}', values: 0+100x40}
      - {series: 'quorum_sync_duration_seconds_bucket{job="quorum",instance="good",file="log",le="+Inf"}', values: 0+100x40}
    promql_expr_test:
      - {eval_time: 10m, expr: &DiskSlow 'count by (job, instance) (ALERTS{alertname="QuorumDiskSlow",alertstate="firing"})'}
      - {eval_time: 11m, expr: *DiskSlow, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumDiskStalled
    interval: 1m
    input_series:
      - {series: 'quorum_disk_stalls_total{job="quorum",instance="bad"}', values: 7 7 8+0x40}
      - {series: 'quorum_disk_stalls_total{job="quorum",instance="good"}', values: 7+0x40}
    promql_expr_test:
      - {eval_time: 2m, expr: &DiskStalled 'count by (job, instance) (ALERTS{alertname="QuorumDiskStalled",alertstate="firing"})'}
      - {eval_time: 3m, expr: *DiskStalled, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumWritesStalled
    interval: 1m
    input_series:
      - {series: 'quorum_rocksdb_stall_seconds_total{job="quorum",instance="bad"}', values: 0+4x40}
      - {series: 'quorum_rocksdb_stall_seconds_total{job="quorum",instance="good"}', values: 0+2x40}
    promql_expr_test:
      - {eval_time: 10m, expr: &WritesStalled 'count by (job, instance) (ALERTS{alertname="QuorumWritesStalled",alertstate="firing"})'}
      - {eval_time: 15m, expr: *WritesStalled, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumScrubLags
    interval: 1m
    input_series:
      - {series: 'quorum_scrub_lag_seconds{job="quorum",instance="bad"}', values: 3601+0x70}
      - {series: 'quorum_scrub_lag_seconds{job="quorum",instance="good"}', values: 3600+0x70}
    promql_expr_test:
      - {eval_time: 59m, expr: &ScrubLags 'count by (job, instance) (ALERTS{alertname="QuorumScrubLags",alertstate="firing"})'}
      - {eval_time: 60m, expr: *ScrubLags, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumAppendsSlow
    interval: 1m
    input_series:
      - {series: 'quorum_append_duration_seconds_bucket{job="quorum",instance="bad",stage="whole",le="1.024"}', values: 0+97x40}
      - {series: 'quorum_append_duration_seconds_bucket{job="quorum",instance="good",stage="whole",le="1.024"}', values: 0+100x40}
      - {series: 'quorum_append_duration_seconds_bucket{job="quorum",instance="bad",stage="whole",le="2.048"}', values: 0+100x40}
      - {series: 'quorum_append_duration_seconds_bucket{job="quorum",instance="good",stage="whole",le="2.048"}', values: 0+100x40}
      - {series: 'quorum_append_duration_seconds_bucket{job="quorum",instance="bad",stage="whole",le="+Inf"}', values: 0+100x40}
      - {series: 'quorum_append_duration_seconds_bucket{job="quorum",instance="good",stage="whole",le="+Inf"}', values: 0+100x40}
    promql_expr_test:
      - {eval_time: 10m, expr: &AppendsSlow 'count by (job, instance) (ALERTS{alertname="QuorumAppendsSlow",alertstate="firing"})'}
      - {eval_time: 11m, expr: *AppendsSlow, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumCallMemoryFull
    interval: 1m
    input_series:
      - {series: 'quorum_call_memory_bytes{job="quorum",instance="bad"}', values: 91+0x40}
      - {series: 'quorum_call_memory_bytes{job="quorum",instance="good"}', values: 90+0x40}
      - {series: 'quorum_call_memory_max_bytes{job="quorum",instance="bad"}', values: 100+0x40}
      - {series: 'quorum_call_memory_max_bytes{job="quorum",instance="good"}', values: 100+0x40}
    promql_expr_test:
      - {eval_time: 4m, expr: &CallMemoryFull 'count by (job, instance) (ALERTS{alertname="QuorumCallMemoryFull",alertstate="firing"})'}
      - {eval_time: 5m, expr: *CallMemoryFull, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumConnectionsDropped
    interval: 1m
    input_series:
      - {series: 'quorum_dropped_connections_total{job="quorum",instance="bad"}', values: 7 7 8+0x40}
      - {series: 'quorum_dropped_connections_total{job="quorum",instance="good"}', values: 7+0x40}
    promql_expr_test:
      - {eval_time: 2m, expr: &ConnectionsDropped 'count by (job, instance) (ALERTS{alertname="QuorumConnectionsDropped",alertstate="firing"})'}
      - {eval_time: 3m, expr: *ConnectionsDropped, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumPartitionsWithoutOwner
    interval: 1m
    input_series:
      - {series: 'quorum_lead_partitions{job="quorum",instance="bad",state="unowned"}', values: 1+0x40}
      - {series: 'quorum_lead_partitions{job="quorum",instance="good",state="unowned"}', values: 0+0x40}
      - {series: 'quorum_lead_partitions{job="quorum",instance="good",state="owned"}', values: 8+0x40}
    promql_expr_test:
      - {eval_time: 14m, expr: &WithoutOwner 'count by (job, instance) (ALERTS{alertname="QuorumPartitionsWithoutOwner",alertstate="firing"})'}
      - {eval_time: 15m, expr: *WithoutOwner, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumKeyMemoryLow
    interval: 1m
    input_series:
      - {series: 'quorum_key_table_bytes{job="quorum",instance="bad"}', values: 81+0x40}
      - {series: 'quorum_key_table_limit_bytes{job="quorum",instance="bad"}', values: 100+0x40}
      - {series: 'quorum_key_table_bytes{job="quorum",instance="good"}', values: 80+0x40}
      - {series: 'quorum_key_table_limit_bytes{job="quorum",instance="good"}', values: 100+0x40}
      - {series: 'quorum_key_table_bytes{job="quorum",instance="off"}', values: 1+0x40}
      - {series: 'quorum_key_table_limit_bytes{job="quorum",instance="off"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 14m, expr: &KeyMemoryLow 'count by (job, instance) (ALERTS{alertname="QuorumKeyMemoryLow",alertstate="firing"})'}
      - {eval_time: 15m, expr: *KeyMemoryLow, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumKeyLimitNear
    interval: 1m
    input_series:
      - {series: 'quorum_key_limit_used_ratio{job="quorum",instance="bad",topic="a"}', values: 0.81+0x40}
      - {series: 'quorum_key_limit_used_ratio{job="quorum",instance="bad",topic="b"}', values: 0.81+0x40}
      - {series: 'quorum_key_limit_used_ratio{job="quorum",instance="good",topic="a"}', values: 0.8+0x40}
      - {series: 'quorum_key_limit_used_ratio{job="quorum",instance="good",topic="b"}', values: 0.8+0x40}
    promql_expr_test:
      - {eval_time: 1m, expr: &KeyLimitNear 'count by (job, instance) (ALERTS{alertname="QuorumKeyLimitNear",alertstate="firing"})'}
      - {eval_time: 2m, expr: *KeyLimitNear, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumKeysDoNotFit
    interval: 1m
    input_series:
      - {series: 'quorum_key_tables_too_large{job="quorum",instance="bad"}', values: 1 0+0x40}
      - {series: 'quorum_key_table_limit_bytes{job="quorum",instance="bad"}', values: 100+0x40}
      - {series: 'quorum_key_tables_too_large{job="quorum",instance="good"}', values: 0+0x40}
      - {series: 'quorum_key_table_limit_bytes{job="quorum",instance="good"}', values: 100+0x40}
      - {series: 'quorum_key_tables_too_large{job="quorum",instance="off"}', values: 1+0x40}
      - {series: 'quorum_key_table_limit_bytes{job="quorum",instance="off"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 0m, expr: &KeysDoNotFit 'count by (job, instance) (ALERTS{alertname="QuorumKeysDoNotFit",alertstate="firing"})'}
      - {eval_time: 1m, expr: *KeysDoNotFit, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumHistoryShort
    interval: 1m
    input_series:
      - {series: 'quorum_history_shortfall_seconds{job="quorum",instance="first",topic="bad"}', values: 80000+0x7 stale}
      - {series: 'quorum_history_shortfall_seconds{job="quorum",instance="second",topic="bad"}', values: _x8 80000+0x32}
      - {series: 'quorum_history_shortfall_seconds{job="quorum",instance="first",topic="good"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 14m, expr: &HistoryShort 'count by (job, topic) (ALERTS{alertname="QuorumHistoryShort",alertstate="firing"})'}
      - {eval_time: 15m, expr: *HistoryShort, exp_samples: [{labels: '{job="quorum",topic="bad"}', value: 1}]}
  - name: QuorumKeyExpiryLate
    interval: 1m
    input_series:
      - {series: 'quorum_key_expiry_delay_seconds{job="quorum",instance="bad"}', values: 61+60x40}
      - {series: 'quorum_key_expiry_delay_seconds{job="quorum",instance="good"}', values: 60+0x40}
    promql_expr_test:
      - {eval_time: 0m, expr: &KeyExpiryLate 'count by (job, instance) (ALERTS{alertname="QuorumKeyExpiryLate",alertstate="firing"})'}
      - {eval_time: 1m, expr: *KeyExpiryLate, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumCertificateEndsSoon
    interval: 1m
    input_series:
      - {series: 'quorum_certificate_expiry_seconds{job="quorum",instance="bad"}', values: 604799+0x40}
      - {series: 'quorum_certificate_renewal_seconds{job="quorum",instance="bad"}', values: 0+0x40}
      - {series: 'quorum_certificate_expiry_seconds{job="quorum",instance="good"}', values: 605700+0x40}
      - {series: 'quorum_certificate_renewal_seconds{job="quorum",instance="good"}', values: 901+0x40}
      - {series: 'quorum_certificate_expiry_seconds{job="quorum",instance="new-day"}', values: 86400+0x40}
      - {series: 'quorum_certificate_renewal_seconds{job="quorum",instance="new-day"}', values: 69120+0x40}
      - {series: 'quorum_certificate_expiry_seconds{job="quorum",instance="old-year"}', values: 6307200+0x40}
      - {series: 'quorum_certificate_renewal_seconds{job="quorum",instance="old-year"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 14m, expr: &CertificateEndsSoon 'count by (job, instance) (ALERTS{alertname="QuorumCertificateEndsSoon",alertstate="firing"})'}
      - {eval_time: 15m, expr: *CertificateEndsSoon, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}, {labels: '{job="quorum",instance="old-year"}', value: 1}]}
  - name: QuorumCertificateEnds
    interval: 1m
    input_series:
      - {series: 'quorum_certificate_expiry_seconds{job="quorum",instance="bad"}', values: 172799+0x40}
      - {series: 'quorum_certificate_expiry_seconds{job="quorum",instance="good"}', values: 172860+0x40}
      - {series: 'quorum_certificate_expiry_seconds{job="quorum",instance="new-day"}', values: 86400+0x40}
      - {series: 'quorum_certificate_renewal_seconds{job="quorum",instance="new-day"}', values: 69120+0x40}
      - {series: 'quorum_certificate_expiry_seconds{job="quorum",instance="old-day"}', values: 17280+0x40}
      - {series: 'quorum_certificate_renewal_seconds{job="quorum",instance="old-day"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 0m, expr: &CertificateEnds 'count by (job, instance) (ALERTS{alertname="QuorumCertificateEnds",alertstate="firing"})'}
      - {eval_time: 1m, expr: *CertificateEnds, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}, {labels: '{job="quorum",instance="old-day"}', value: 1}]}
  - name: QuorumCredentialsStale
    interval: 1m
    input_series:
      - {series: 'quorum_credentials_stale{job="quorum",instance="bad"}', values: 1+0x40}
      - {series: 'quorum_credentials_stale{job="quorum",instance="good"}', values: 0+0x40}
    promql_expr_test:
      - {eval_time: 4m, expr: &CredentialsStale 'count by (job, instance) (ALERTS{alertname="QuorumCredentialsStale",alertstate="firing"})'}
      - {eval_time: 5m, expr: *CredentialsStale, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumCallsDenied
    interval: 1m
    input_series:
      - {series: 'quorum_access_decisions_total{job="quorum",instance="bad",decision="deny"}', values: 0+70x40}
      - {series: 'quorum_access_decisions_total{job="quorum",instance="good",decision="deny"}', values: 0+50x40}
      - {series: 'quorum_access_decisions_total{job="quorum",instance="good",decision="allow"}', values: 0+700x40}
    promql_expr_test:
      - {eval_time: 15m, expr: &CallsDenied 'count by (job, instance) (ALERTS{alertname="QuorumCallsDenied",alertstate="firing"})'}
      - {eval_time: 20m, expr: *CallsDenied, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumConsumerGroupStuck
    interval: 1m
    input_series:
      - {series: 'quorumctl_consumer_lag_seconds{instance="good",group="slow",topic="t",partition="0"}', values: 601+0x9}
      - {series: 'quorumctl_consumer_lag_seconds{instance="good",group="slow",topic="t",partition="1"}', values: 900+0x9}
      - {series: 'quorumctl_consumer_lag_seconds{instance="good",group="fine",topic="t",partition="0"}', values: 600+0x9}
      - {series: 'quorumctl_consumer_blocked{instance="good",group="fine",topic="t",partition="0"}', values: 0+0x9}
      - {series: 'quorumctl_consumer_blocked{instance="good",group="gone",topic="t",partition="0"}', values: 1+0x9}
      - {series: 'quorumctl_lag_complete{instance="good"}', values: 1+0x9}
      - {series: 'quorumctl_lag_timestamp_seconds{instance="good"}', values: -600+60x9}
      - {series: 'quorumctl_lag_complete{instance="cut"}', values: 0+0x9}
      - {series: 'quorumctl_lag_complete{instance="two",cluster="staging"}', values: 1+0x9}
      - {series: 'quorumctl_lag_complete{instance="two",cluster="prod"}', values: 0+0x9}
      - {series: 'quorumctl_lag_complete{instance="old"}', values: 1+0x9}
      - {series: 'quorumctl_lag_timestamp_seconds{instance="old"}', values: -601+0x9}
    promql_expr_test:
      - {eval_time: 4m, expr: &GroupStuck 'count by (instance, group, cluster) (ALERTS{alertname="QuorumConsumerGroupStuck",alertstate="firing"})'}
      - eval_time: 5m
        expr: *GroupStuck
        exp_samples:
          - {labels: '{instance="good",group="slow"}', value: 1}
          - {labels: '{instance="good",group="gone"}', value: 1}
          - {labels: '{instance="cut"}', value: 1}
          - {labels: '{instance="two",cluster="prod"}', value: 1}
          - {labels: '{instance="old"}', value: 1}
