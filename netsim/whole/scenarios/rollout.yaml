name: rollout
about: >
  Forty nodes that behave as a large mesh pull a tag within half a second, without a seed and with one. Does the
  registry send one copy?
mesh: {lowered: true}
zones: [{name: a, hosts: 40, seeds: 0}]
host: {up: 100Mbit/s, down: 100Mbit/s}
layers: [{size: 2MiB}, {size: 300KiB}, {size: 64KiB}]
arrivals: [{kind: uniform, over: 500ms}]
settle: 1s
sweep: [{field: "zones[0].seeds", values: [0, 1]}]
goals: {origin_copies: 1.000, complete: true}
