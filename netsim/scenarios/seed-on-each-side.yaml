name: seed-on-each-side
about: >
  Two data centres 100 ms apart have a seed each, and a host far from the registry pulls. Does the image cross the
  link once, or do bytes flow back?
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
zones:
  - {name: home, hosts: 0, seeds: 1}
  - {name: far, hosts: 1, seeds: 1}
wan: {rtt: 100ms}
origin: {zone: home, egress: 1Gbit/s, rtt: 1ms}
layers: [{size: 64MiB, count: 2}]
arrivals: [{kind: at_once, at: 8s}]
settle: 5s
goals: {origin_copies: 1.000, crossed_copies: 1.000, complete: true}
