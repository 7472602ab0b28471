name: zones-5x200
about: >
  Five zones of 200 hosts pull 1.28 GB at the same time. The registry and two seeds are in the first zone.
zones:
  - {name: home, hosts: 200, seeds: 2}
  - {name: z, count: 4, hosts: 200}
layers:
  - {size: 1.28GB}
goals: {last_over_bound: 1.11, origin_copies: 1.03, zone_copies: 1.01, duplicates: 0.2%, complete: true}
