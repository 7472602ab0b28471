name: lab-20-50mbit
about: >
  Twenty hosts and two seeds in one zone pull two layers over links of 50 Mbit/s.
host: {up: 50Mbit/s, down: 50Mbit/s}
seed_host: {up: 50Mbit/s, down: 50Mbit/s}
network: {overhead: 4.6%}
origin: {egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 20, seeds: 2, rtt: 100us}
layers: [{size: 64MiB, count: 2}]
goals: {last_over_bound: 1.12, origin_copies: 1.016, complete: true}
