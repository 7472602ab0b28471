name: zones-3x50-slow
about: >
  Three zones of 50 hosts. One host in twenty has links with a tenth of the speed. Times are those of the other
  hosts. A slow host finds out once whether the registry has more to give, which costs some pieces.
zones:
  - {name: a, hosts: 50, seeds: 2}
  - {name: b, hosts: 50}
  - {name: c, hosts: 50}
layers:
  - {size: 1.28GB}
classes:
  - {name: slow, share: 5%, host: {up: 25MB/s, down: 25MB/s}, slow: true}
goals: {last_over_bound: 1.35, origin_copies: 1.028, zone_copies: 1.009, duplicates: 0.1%, complete: true}
