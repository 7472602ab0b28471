# Input for `promtool test rules`: series with a value for each minute, and the alerts that fire.
rule_files: [../../../deploy/helm/meshd/monitoring/alerts.yaml]
tests:
  # All is well, but for a host that restarts within five minutes.
  - interval: 1m
    input_series:
      - {series: 'up{job="meshd",instance="a"}', values: 1x60}
      - {series: 'meshd_peers{instance="a"}', values: 2x60}
      - {series: 'meshd_members_lost{instance="a"}', values: 0x20 1x5 0x35}
      - {series: 'meshd_seed_failing_registries{instance="a"}', values: 0x60}
    promql_expr_test:
      - {expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 26m, exp_samples: []}
      - {expr: *firing, eval_time: 60m, exp_samples: []}
  # Two nodes miss a host, until it is forgotten.
  - interval: 1m
    input_series:
      - {series: 'meshd_members_lost{instance="a"}', values: 1x20 0x20}
      - {series: 'meshd_members_lost{instance="b"}', values: 1x20 0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="MeshdHostsLost"}', value: 1}]}
      - {expr: *firing, eval_time: 25m, exp_samples: []}
  # A seed cannot read.
  - interval: 1m
    input_series:
      - {series: 'meshd_seed_failing_registries{instance="a"}', values: 1x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="MeshdSeedCannotRead"}', value: 1}]}
  # A node does not run.
  - interval: 1m
    input_series:
      - {series: 'up{job="meshd",instance="a"}', values: 0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="MeshdDown"}', value: 1}]}
  # One of two nodes is alone.
  - interval: 1m
    input_series:
      - {series: 'meshd_peers{instance="a"}', values: 0x20}
      - {series: 'meshd_build_info{instance="a"}', values: 1x20}
      - {series: 'meshd_build_info{instance="b"}', values: 1x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="MeshdAlone"}', value: 1}]}
  # A disk is full.
  - interval: 1m
    input_series:
      - {series: 'meshd_not_kept{instance="a"}', values: 1x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="MeshdKeepsNothing"}', value: 1}]}
  # Pulls fail.
  - interval: 1m
    input_series:
      - {series: 'meshd_client_errors_total{instance="a",cause="registry"}', values: 0+10x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="MeshdPullsFail"}', value: 1}]}
  # A registry limits pulls.
  - interval: 1m
    input_series:
      - {series: 'meshd_client_errors_total{instance="a",cause="rate_limited"}', values: 0+1x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="MeshdRegistryLimit"}', value: 1}]}
  # Half of the pulls are slow.
  - interval: 1m
    input_series:
      - {series: 'meshd_client_pulls_slow_total{instance="a"}', values: 0+1x30}
      - {series: 'meshd_client_pulls_total{instance="a"}', values: 0+2x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="MeshdPullsSlow"}', value: 1}]}
  # Blobs go a minute after their last use.
  - interval: 1m
    input_series:
      - {series: 'meshd_store_evicted_age_seconds_sum{instance="a"}', values: 0+60x400}
      - {series: 'meshd_store_evicted_age_seconds_count{instance="a"}', values: 0+1x400}
    promql_expr_test:
      - {expr: *firing, eval_time: 400m, exp_samples: [{labels: '{alertname="MeshdCacheTooSmall"}', value: 1}]}
  # Five nodes get all bytes from the registry.
  - interval: 1m
    input_series:
      - {series: 'meshd_build_info{instance="a"}', values: 1x90}
      - {series: 'meshd_build_info{instance="b"}', values: 1x90}
      - {series: 'meshd_build_info{instance="c"}', values: 1x90}
      - {series: 'meshd_build_info{instance="d"}', values: 1x90}
      - {series: 'meshd_build_info{instance="e"}', values: 1x90}
      - {series: 'meshd_bytes_in_total{source="origin"}', values: 0+1000000000x90}
      - {series: 'meshd_client_bytes_total', values: 0+1000000000x90}
    promql_expr_test:
      - {expr: *firing, eval_time: 90m, exp_samples: [{labels: '{alertname="MeshdReadsTwice"}', value: 1}]}
  # A bucket takes nothing.
  - interval: 1m
    input_series:
      - {series: 'meshd_seed_storage_readable{instance="a"}', values: 1x20}
      - {series: 'meshd_seed_storage_writable{instance="a"}', values: 0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="MeshdBucketFails"}', value: 1}]}
  # A disk damages a blob.
  - interval: 1m
    input_series:
      - {series: 'meshd_scrub_corrupt_total{instance="a"}', values: 0x5 1x5}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="MeshdCorruptBlobs"}', value: 1}]}
