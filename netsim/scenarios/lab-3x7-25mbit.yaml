name: lab-3x7-25mbit
about: >
  Three zones, 30 ms apart, with six hosts and a seed each, and links and pipes of 25 Mbit/s.
host: {up: 25Mbit/s, down: 25Mbit/s}
seed_host: {up: 25Mbit/s, down: 25Mbit/s}
network: {overhead: 4.6%}
wan: {rtt: 30ms, out: 25Mbit/s, in: 25Mbit/s}
origin: {egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 6, seeds: 1, rtt: 100us}
  - {name: b, hosts: 6, seeds: 1, rtt: 100us}
  - {name: c, hosts: 6, seeds: 1, rtt: 100us}
layers: [{size: 32MiB, count: 2}]
goals: {last_over_bound: 1.33, origin_copies: 1.021, zone_copies: 1.000, complete: true}
