name: lab-1x20-staggered
about: >
  Like lab-1x20, but the hosts begin one after the other within ten seconds.
host: {up: 50Mbit/s, down: 50Mbit/s}
seed_host: {up: 50Mbit/s, down: 50Mbit/s}
network: {overhead: 4.6%}
origin: {egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 20, seeds: 2, rtt: 100us}
layers: [{size: 64MiB}]
arrivals: [{kind: rolling, over: 10s}]
goals: {origin_copies: 1.024, complete: true}
