name: zones-3x50-thinwan
about: >
  Three zones of 50 hosts behind pipes of 150 MB/s, which are the bottleneck.
zones:
  - {name: a, hosts: 50, seeds: 2}
  - {name: b, hosts: 50}
  - {name: c, hosts: 50}
wan: {out: 150MB/s, in: 150MB/s}
layers:
  - {size: 1.28GB}
goals: {last_over_bound: 1.26, origin_copies: 1.008, zone_copies: 1.000, duplicates: 0.1%, complete: true}
