name: rivals-peer
about: >
  One host pulls an image of 128 MiB that its neighbour has, on a link of 1 Gbit/s. The caching proxy runs on the
  neighbour. This is rivals-1gbit for a small machine.
host: {up: 1Gbit/s, down: 1Gbit/s}
origin: {zone: "", egress: 10Gbit/s, rtt: 1ms}
zones:
  - {name: a, hosts: 2, rtt: 100us}
layers: [{size: 32MiB, count: 4}]
