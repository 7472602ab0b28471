name: zones-3x50-cut
about: >
  Three zones of 50 hosts. After one second the third zone is cut off for 30 s. Its hosts exchange the pieces that the zone
  has, and finish after the cut.
zones:
  - {name: a, hosts: 50, seeds: 2}
  - {name: b, hosts: 50}
  - {name: c, hosts: 50}
layers:
  - {size: 1.28GB}
faults:
  - {at: 1s, cut: c, for: 30s}
goals: {origin_copies: 1.045, zone_copies: 1.033, complete: true}
