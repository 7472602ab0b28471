name: rivals-1gbit
about: >
  One host pulls an image of 1 GiB that its neighbour has, on a link of 1 Gbit/s. Is meshd as fast as Spegel when the
  link is the limit?
host: {up: 1Gbit/s, down: 1Gbit/s}
origin: {zone: "", egress: 10Gbit/s, rtt: 1ms}
zones:
  - {name: a, hosts: 2, rtt: 100us}
layers: [{size: 256MiB, count: 4}]
