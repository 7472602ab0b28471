name: large-all
about: >
  The three other large scenarios in one run, which starts the mesh only once. 70 % of the hosts pull a tag. A tenth
  pulls it while the registry is away, a tenth while all nodes restart, and the rest afterwards.
zones: [{name: z, count: 1, hosts: 210, seeds: 0}]
host: {up: 100Mbit/s, down: 100Mbit/s}
layers: [{size: 2MiB}, {size: 300KiB}, {size: 64KiB}]
arrivals:
  - {kind: uniform, share: 70%, over: 500ms}
  - {kind: uniform, share: 10%, at: 10s, over: 500ms}
  - {kind: uniform, share: 10%, at: 20s, over: 30s}
  - {kind: uniform, at: 60s, over: 500ms}
faults:
  - {at: 5s, origin: true, for: 13s}
  - {at: 20s, spread: 30s, restart: 100%, for: 2s}
sweep:
  - field: zones[0].count
    values: [1, 3]
    with: [{field: "zones[0].hosts", values: [210, 69]}, {field: "zones[0].seeds", values: [0, 1]}]
goals: {origin_copies: 1.000, zone_copies: 1.05, complete: true}
