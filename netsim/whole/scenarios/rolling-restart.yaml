name: rolling-restart
about: >
  Half of the hosts pull a tag. Then all nodes restart, about a tenth at a time. A quarter of the hosts pull meanwhile,
  and the rest afterwards. Does the mesh still find what its disks have?
mesh: {lowered: true}
zones: [{name: a, hosts: 40}]
host: {up: 100Mbit/s, down: 100Mbit/s}
layers: [{size: 2MiB}, {size: 300KiB}, {size: 64KiB}]
arrivals:
  - {kind: uniform, share: 50%, over: 500ms}
  - {kind: uniform, share: 25%, at: 10s, over: 30s}
  - {kind: uniform, at: 50s, over: 500ms}
faults: [{at: 10s, spread: 30s, restart: 100%, for: 2s}]
goals: {origin_copies: 1.000, complete: true}
