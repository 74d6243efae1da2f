# For `promtool test rules`. monitoring_test.py cannot tell whether a restart or a busy machine has
# raised an alert about latency or disk space, so this case checks those four with made-up series.
#
# The node restarts in minute 10. It misses one scrape and resets its counters. In its first two
# minutes every fsync and append is slow, and recovery takes most of the free space.
rule_files: [../../../deploy/chart/monitoring/rules.yaml]
evaluation_interval: 1m
tests:
  - name: a restart
    interval: 1m
    input_series:
      - {series: 'quorum_disk_size_bytes{job="quorum",instance="a"}', values: 1000+0x9 stale 1000+0x30}
      - {series: 'quorum_disk_free_bytes{job="quorum",instance="a"}', values: 200+0x9 stale 50 50 200+0x28}
      - {series: 'quorum_disk_stalls_total{job="quorum",instance="a"}', values: 7+0x9 stale 0+0x30}
      - {series: 'quorum_sync_duration_seconds_bucket{job="quorum",instance="a",file="log",le="0.256"}', values: 0+100x9 stale 0 0 100+100x28}
      - {series: 'quorum_sync_duration_seconds_bucket{job="quorum",instance="a",file="log",le="0.512"}', values: 0+100x9 stale 100+100x30}
      - {series: 'quorum_sync_duration_seconds_bucket{job="quorum",instance="a",file="log",le="+Inf"}', values: 0+100x9 stale 100+100x30}
      - {series: 'quorum_append_duration_seconds_bucket{job="quorum",instance="a",stage="whole",le="1.024"}', values: 0+100x9 stale 0 0 100+100x28}
      - {series: 'quorum_append_duration_seconds_bucket{job="quorum",instance="a",stage="whole",le="2.048"}', values: 0+100x9 stale 100+100x30}
      - {series: 'quorum_append_duration_seconds_bucket{job="quorum",instance="a",stage="whole",le="+Inf"}', values: 0+100x9 stale 100+100x30}
      - {series: 'up{job="quorum",instance="a"}', values: 1+0x9 0 1+0x30}
    promql_expr_test:
      # Three conditions hold for a while, so only their durations keep the alerts from firing.
      - eval_time: 12m
        expr: count by (alertname) (ALERTS{alertstate="pending"})
        exp_samples:
          - {labels: '{alertname="QuorumAppendsSlow"}', value: 1}
          - {labels: '{alertname="QuorumDiskFilling"}', value: 1}
          - {labels: '{alertname="QuorumDiskSlow"}', value: 1}
      - {eval_time: 40m, expr: 'count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[40m]))'}
      - {eval_time: 40m, expr: ALERTS}
