name: lab-20-25mbit
about: >
  Like lab-20-50mbit, with half the rate and half the bytes.
host: {up: 25Mbit/s, down: 25Mbit/s}
seed_host: {up: 25Mbit/s, down: 25Mbit/s}
network: {overhead: 4.6%}
origin: {egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 20, seeds: 2, rtt: 100us}
layers: [{size: 32MiB, count: 2}]
goals: {last_over_bound: 1.19, origin_copies: 1.013, complete: true}
