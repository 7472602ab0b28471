name: thin-line
about: >
  A seed and a host share a link of 0.1 MB/s to the registry, so a piece takes five seconds. The link carries the
  layer once, and the piece of a lost race.
origin: {egress: 100kB/s}
zones: [{name: a, hosts: 1, seeds: 1}]
layers: [{size: 6.4MB}]
goals: {last_over_bound: 1.11, origin_copies: 1.087, complete: true}
