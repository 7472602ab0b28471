name: rivals-1gib
about: >
  One host pulls an image of 1 GiB that its neighbour has, on a link that is faster than processors and disk. What do
  meshd and Spegel cost in time, CPU and bytes written?
host: {up: 25Gbit/s, down: 25Gbit/s}
origin: {zone: "", egress: 10Gbit/s, rtt: 1ms}
zones:
  - {name: a, hosts: 2, rtt: 100us}
layers: [{size: 256MiB, count: 4}]
