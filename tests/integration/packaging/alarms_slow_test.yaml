# As alarms_test.yaml, for the alarms that wait for hours. An evaluation each minute would be slow.
rule_files: [../../../deploy/chart/monitoring/rules.yaml]
evaluation_interval: 1h
tests:
  - name: QuorumUpgradeUnfinished
    interval: 1m
    input_series:
      - {series: 'quorum_format_level{job="quorum",instance="bad"}', values: 1+0x4320}
      - {series: 'quorum_format_level{job="quorum",instance="good"}', values: 2+0x4320}
      - {series: 'quorum_format_level_max{job="quorum",instance="bad"}', values: 2+0x4320}
      - {series: 'quorum_format_level_max{job="quorum",instance="good"}', values: 2+0x4320}
    promql_expr_test:
      - {eval_time: 71h, expr: &UpgradeUnfinished 'count by (job, instance) (ALERTS{alertname="QuorumUpgradeUnfinished",alertstate="firing"})'}
      - {eval_time: 72h, expr: *UpgradeUnfinished, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumMovesUnfinished
    interval: 1m
    input_series:
      - {series: 'quorum_partitions_moving{job="quorum",instance="bad"}', values: 1+0x360}
      - {series: 'quorum_partitions_moving{job="quorum-good",instance="good"}', values: 0+0x360}
    promql_expr_test:
      - {eval_time: 5h, expr: &MovesUnfinished 'count by (job, instance) (ALERTS{alertname="QuorumMovesUnfinished",alertstate="firing"})'}
      - {eval_time: 6h, expr: *MovesUnfinished, exp_samples: [{labels: '{job="quorum"}', value: 1}]}
  - name: QuorumDrainUnfinished
    interval: 1m
    input_series:
      - {series: 'quorum_draining{job="quorum",instance="bad"}', values: 1+0x360}
      - {series: 'quorum_draining{job="quorum",instance="good"}', values: 1+0x360}
      - {series: 'quorum_drained{job="quorum",instance="bad"}', values: 0+0x360}
      - {series: 'quorum_drained{job="quorum",instance="good"}', values: 1+0x360}
    promql_expr_test:
      - {eval_time: 5h, expr: &DrainUnfinished 'count by (job, instance) (ALERTS{alertname="QuorumDrainUnfinished",alertstate="firing"})'}
      - {eval_time: 6h, expr: *DrainUnfinished, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
  - name: QuorumNodesCallInPlaintext
    interval: 1m
    input_series:
      - {series: 'quorum_plaintext_calls_total{job="quorum",instance="bad",caller="node"}', values: 0+5x1500}
      - {series: 'quorum_plaintext_calls_total{job="quorum",instance="good",caller="node"}', values: 0+5x1500}
      - {series: 'quorum_credentials_stale{job="quorum",instance="bad"}', values: 0+0x1500}
    promql_expr_test:
      - {eval_time: 24h, expr: &NodesCallInPlaintext 'count by (job, instance) (ALERTS{alertname="QuorumNodesCallInPlaintext",alertstate="firing"})'}
      - {eval_time: 25h, expr: *NodesCallInPlaintext, exp_samples: [{labels: '{job="quorum",instance="bad"}', value: 1}]}
