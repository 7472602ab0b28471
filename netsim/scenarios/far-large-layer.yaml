name: far-large-layer
about: >
  One layer of 384 MiB crosses a link of 1 Gbit/s and 120 ms, which needs 3.2 s for it. One connection carries a
  fraction of that. Is the host done after 5 s?
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
zones:
  - {name: home, hosts: 0, seeds: 1}
  - {name: far, hosts: 1}
wan: {rtt: 120ms}
origin: {zone: home, egress: 1Gbit/s, rtt: 1ms}
layers: [{size: 384MiB}]
arrivals: [{kind: at_once, at: 8s}]
goals: {last_over_bound: 1.39, origin_copies: 1.000, crossed_copies: 1.000, complete: true}
