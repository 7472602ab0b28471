name: lab-20-shared
about: >
  Twenty hosts and their seeds share two processors, which is too little for their links. They work in bursts, and the
  seeds' own clients come a second later. Busy hosts are no reason to read from the registry twice.
host: {up: 50Mbit/s, down: 50Mbit/s}
seed_host: {up: 50Mbit/s, down: 50Mbit/s}
network: {overhead: 4.6%}
origin: {egress: 50Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 20, seeds: 2, rtt: 100us}
layers: [{size: 64MiB, count: 2}]
arrivals: [{kind: at_once}, {kind: at_once, seeds: true, at: 1s}]
processors: {count: 2, wait: 300ms, turn: 1s}
goals: {origin_copies: 1.024, complete: true}
