name: lab-8-noseed
about: >
  Eight hosts pull a layer at the same time without a seed. Does each byte leave the registry once?
host: {up: 50Mbit/s, down: 50Mbit/s}
network: {overhead: 4.6%}
origin: {egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 8, rtt: 100us}
layers: [{size: 64MiB}]
goals: {last_over_bound: 1.28, origin_copies: 1.013, complete: true}
