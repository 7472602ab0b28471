name: lab-3x7-seeds-killed
about: >
  Like lab-3x7, but all seeds are killed during the pull. What only they had is read again.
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
faults: [{at: 5s, spread: 5s, kill_seeds: 3}]
goals: {origin_copies: 1.209, zone_copies: 1.138, complete: true}
