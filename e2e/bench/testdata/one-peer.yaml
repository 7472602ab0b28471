name: one-peer
about: >
  One host pulls a layer of 1 GiB from the registry, and later a second one gets it from the first. The links are faster
  than the processors. What does that cost with meshd and with Spegel?
host: {up: 100Gbit/s, down: 100Gbit/s}
origin: {egress: 100Gbit/s, rtt: 0s}
zones:
  - {name: a, hosts: 2, rtt: 0s}
layers: [{size: 1GiB}]
