name: large-restart
about: >
  As rolling-restart, but among 210 nodes with the sizes that ship: in one zone without a seed, and in three zones with a
  seed each.
zones: [{name: z, count: 1, hosts: 210, seeds: 0}]
host: {up: 100Mbit/s, down: 100Mbit/s}
layers: [{size: 2MiB}, {size: 300KiB}, {size: 64KiB}]
arrivals:
  - {kind: uniform, share: 50%, over: 500ms}
  - {kind: uniform, share: 25%, at: 10s, over: 30s}
  - {kind: uniform, at: 50s, over: 500ms}
faults: [{at: 10s, spread: 30s, restart: 100%, for: 2s}]
sweep:
  - field: zones[0].count
    values: [1, 3]
    with: [{field: "zones[0].hosts", values: [210, 69]}, {field: "zones[0].seeds", values: [0, 1]}]
goals: {origin_copies: 1.000, zone_copies: 1.05, complete: true}
