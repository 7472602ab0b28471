name: outage
about: >
  Half of the hosts pull a tag. Then the registry goes away, and the others pull the same tag. Do they all get it?
mesh: {lowered: true}
zones: [{name: a, hosts: 40}]
host: {up: 100Mbit/s, down: 100Mbit/s}
layers: [{size: 2MiB}, {size: 300KiB}, {size: 64KiB}]
arrivals:
  - {kind: uniform, share: 50%, over: 500ms}
  - {kind: uniform, at: 15s, over: 500ms}
faults: [{at: 10s, origin: true}]
goals: {origin_copies: 1.000, complete: true}
