name: table-20
about: >
  One zone of 20 hosts and two seeds pulls a layer at the same time from a registry of 500 MB/s.
zones:
  - {name: a, hosts: 20, seeds: 2}
layers:
  - {size: 1.28GB}
sweep:
  - field: "layers[0].size"
    values: [1.28GB, 3.48GB]
    with: [{field: goals.last_over_bound, values: [1.10, 1.06]}]
goals: {origin_copies: 1.018, duplicates: 0.1%, complete: true}
