name: short-last-piece
about: >
  One host reads layers whose last piece is short from a fast registry. Does it read each piece once?
host: {up: 10Gbit/s, down: 10Gbit/s}
zones: [{name: a, hosts: 1}]
origin: {egress: 10Gbit/s, rtt: 5ms}
layers: [{size: 5300kB, count: 10}]
pull: {parallel: 1}
goals: {origin_copies: 1.000, complete: true}
