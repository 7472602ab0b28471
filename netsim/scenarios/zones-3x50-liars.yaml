name: zones-3x50-liars
about: >
  Three zones of 50 hosts. One host in ten lies: most send corrupt pieces, some accept requests and send nothing, some
  claim pieces that they do not have. Times are those of the honest hosts.
zones:
  - {name: a, hosts: 50, seeds: 2}
  - {name: b, hosts: 50}
  - {name: c, hosts: 50}
layers:
  - {size: 1.28GB}
liars:
  - {share: 6%, how: corrupt}
  - {share: 2%, how: stall}
  - {share: 2%, how: boast}
goals: {origin_copies: 1.021, zone_copies: 1.314, complete: true}
