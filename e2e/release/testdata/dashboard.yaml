# Input for `promtool test rules`: series with a value for each minute, and what panels show.
rule_files: [rules.json]
tests:
  - interval: 1m
    input_series:
      # In east a seed imports, and restarts. A host serves.
      - {series: 'meshd_zone_entered_bytes_total{instance="a",mesh_zone="east",source="origin"}', values: 0x10 60x10 0x10 40x30}
      - {series: 'meshd_zone_entered_bytes_total{instance="a",mesh_zone="east",source="other_zone"}', values: 0x10 50x50}
      - {series: 'meshd_zone_served_bytes_total{instance="a",mesh_zone="east"}', values: 0x60}
      - {series: 'meshd_zone_served_bytes_total{instance="b",mesh_zone="east"}', values: 0x10 800x50}
      # A node imports in east, and then moves to west. There more enters than it serves.
      - {series: 'meshd_zone_entered_bytes_total{instance="c",mesh_zone="east",source="origin"}', values: 0x10 50x10 stale}
      - {series: 'meshd_zone_entered_bytes_total{instance="c",mesh_zone="west",source="origin"}', values: _x25 0x10 300x30}
      - {series: 'meshd_zone_served_bytes_total{instance="c",mesh_zone="west"}', values: _x25 0x10 100x30}
      # The zone depot has only a seed.
      - {series: 'meshd_zone_entered_bytes_total{instance="d",mesh_zone="depot",source="origin"}', values: 0+60x60}
      - {series: 'meshd_zone_served_bytes_total{instance="d",mesh_zone="depot"}', values: 0x60}
    promql_expr_test:
      - expr: sum by (mesh_zone, source) (round(query_A{panel="Bytes entering each zone"}) > 0)
        eval_time: 60m
        exp_samples: [{labels: '{mesh_zone="depot",source="origin"}', value: 1}]
      # Prometheus extrapolates a little.
      - expr: sum by (mesh_zone) (round(query_A{panel="Bytes that entered each zone"}, 50))
        eval_time: 60m
        exp_samples:
          - {labels: '{mesh_zone="depot"}', value: 3600}
          - {labels: '{mesh_zone="east"}', value: 200}
          - {labels: '{mesh_zone="west"}', value: 300}
      - expr: sum by (mesh_zone) (round(100 * query_A{panel="Saved in each zone"}))
        eval_time: 60m
        exp_samples:
          - {labels: '{mesh_zone="east"}', value: 75}
          - {labels: '{mesh_zone="west"}', value: 0}
