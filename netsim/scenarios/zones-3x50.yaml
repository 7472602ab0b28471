name: zones-3x50
about: >
  Three zones of 50 hosts pull 1.28 GB at the same time. The registry and two seeds are in the first zone.
zones:
  - {name: a, hosts: 50, seeds: 2}
  - {name: b, hosts: 50}
  - {name: c, hosts: 50}
layers:
  - {size: 1.28GB}
goals: {last_over_bound: 1.27, origin_copies: 1.02, zone_copies: 1.007, duplicates: 0.1%, complete: true}
