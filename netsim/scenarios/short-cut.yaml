name: short-cut
about: One of three sites loses its pipe for some seconds. The hosts of the others (median) must not wait for it.
origin: {zone: a, egress: 500MB/s}
wan: {out: 1Gbit/s, in: 1Gbit/s, rtt: 30ms}
zones:
  - {name: a, hosts: 4, seeds: 2}
  - {name: b, hosts: 14}
  - {name: c, hosts: 4}
layers: [{size: 2GB}]
faults: [{at: 5s, cut: c, for: 4s}]
goals: {last_over_bound: 1.36, origin_copies: 1.007, complete: true}
