name: rollout-3-zones
about: >
  A rollout to three zones with a seed each, in which a host knows only a few members of the other zones. Does each zone
  import one copy?
mesh: {lowered: true}
zones: [{name: z, count: 3, hosts: 12, seeds: 1}]
host: {up: 100Mbit/s, down: 100Mbit/s}
layers: [{size: 2MiB}, {size: 300KiB}, {size: 64KiB}]
arrivals: [{kind: uniform, over: 500ms}]
settle: 1s
goals: {origin_copies: 1.000, zone_copies: 1.05, complete: true}
