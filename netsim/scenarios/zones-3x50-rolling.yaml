name: zones-3x50-rolling
about: >
  Three zones of 50 hosts that begin one after the other within ten seconds. Times are from the arrival of each host.
zones:
  - {name: a, hosts: 50, seeds: 2}
  - {name: b, hosts: 50}
  - {name: c, hosts: 50}
layers:
  - {size: 1.28GB}
arrivals:
  - {kind: rolling, over: 10s}
goals: {last_over_bound: 1.28, origin_copies: 1.021, zone_copies: 1.000, duplicates: 0.1%, complete: true}
