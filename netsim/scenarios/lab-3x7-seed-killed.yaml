name: lab-3x7-seed-killed
about: >
  Like lab-3x7, but one of the three seeds is killed during the pull.
host: {up: 50Mbit/s, down: 50Mbit/s}
seed_host: {up: 50Mbit/s, down: 50Mbit/s}
network: {overhead: 4.6%}
wan: {rtt: 30ms, out: 50Mbit/s, in: 50Mbit/s}
origin: {egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 6, seeds: 1, rtt: 100us}
  - {name: b, hosts: 6, seeds: 1, rtt: 100us}
  - {name: c, hosts: 6, seeds: 1, rtt: 100us}
layers: [{size: 64MiB}]
faults: [{at: 6s, kill_seeds: 1}]
goals: {origin_copies: 1.311, zone_copies: 1.040, complete: true}
