name: thin-host
about: >
  A host has a link of 0.1 MB/s, its seed a fast one. The host finds out once that the registry has no more to give,
  which costs two pieces.
host: {up: 100kB/s, down: 100kB/s}
zones: [{name: a, hosts: 1, seeds: 1}]
layers: [{size: 6.4MB}]
goals: {last_over_bound: 1.03, origin_copies: 1.087, complete: true}
