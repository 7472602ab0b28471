name: zones-3x50-noseed
about: >
  Three zones of 50 hosts without a seed: the hosts divide the requests to the registry among themselves.
zones:
  - {name: a, hosts: 50}
  - {name: b, hosts: 50}
  - {name: c, hosts: 50}
layers:
  - {size: 1.28GB}
goals: {last_over_bound: 1.23, origin_copies: 1.037, zone_copies: 1.006, duplicates: 0.1%, complete: true}
