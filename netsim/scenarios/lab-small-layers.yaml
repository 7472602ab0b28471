name: lab-small-layers
about: >
  Twenty hosts want two small layers over links of 10 Mbit/s. In the lab each message waits 50 ms in the queues of
  full network cards. The simulator has no queues, so it comes near the lab with `rtt: 50ms` in the zone.
host: {up: 10Mbit/s, down: 10Mbit/s}
seed_host: {up: 10Mbit/s, down: 10Mbit/s}
network: {overhead: 4.6%}
origin: {egress: 10Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 20, rtt: 100us}
layers: [{size: 8MiB, count: 2}]
goals: {origin_copies: 1.036, complete: true}
