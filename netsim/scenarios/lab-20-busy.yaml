name: lab-20-busy
about: >
  Twenty hosts pull three seconds after their nodes have started, while other work keeps two processors busy. Slow
  nodes are no reason to read from the registry twice.
host: {up: 25Mbit/s, down: 25Mbit/s}
seed_host: {up: 25Mbit/s, down: 25Mbit/s}
network: {overhead: 4.6%}
origin: {egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 20, seeds: 2, rtt: 100us}
layers: [{size: 32MiB, count: 2}]
arrivals: [{kind: at_once, at: 3s}]
busy: 2
goals: {origin_copies: 1.013, complete: true}
