name: lab-8-25mbit
about: >
  Eight hosts and two seeds in one zone, with links of 25 Mbit/s: few enough that the processors have time to spare.
host: {up: 25Mbit/s, down: 25Mbit/s}
seed_host: {up: 25Mbit/s, down: 25Mbit/s}
network: {overhead: 4.6%}
origin: {egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 8, seeds: 2, rtt: 100us}
layers: [{size: 32MiB, count: 2}]
goals: {last_over_bound: 1.12, origin_copies: 1.013, complete: true}
