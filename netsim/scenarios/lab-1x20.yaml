name: lab-1x20
about: >
  Twenty hosts and two seeds in one zone, with links of 50 Mbit/s. Two processors can run that many real nodes
  (meshd sim lab).
host: {up: 50Mbit/s, down: 50Mbit/s}
seed_host: {up: 50Mbit/s, down: 50Mbit/s}
network: {overhead: 4.6%}
origin: {egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 20, seeds: 2, rtt: 100us}
layers: [{size: 64MiB}]
goals: {last_over_bound: 1.18, origin_copies: 1.024, complete: true}
