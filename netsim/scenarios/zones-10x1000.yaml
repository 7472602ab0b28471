name: zones-10x1000
about: >
  Ten zones of 1000 hosts pull 1.28 GB at the same time. The registry and four seeds are in the first zone.
zones:
  - {name: home, hosts: 1000, seeds: 4}
  - {name: z, count: 9, hosts: 1000}
layers:
  - {size: 1.28GB}
goals: {last_over_bound: 1.13, origin_copies: 1.05, zone_copies: 1.01, duplicates: 0.5%, complete: true}
