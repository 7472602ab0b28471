name: three-zones
about: >
  Three zones of seven nodes, with seeds in the first only. The registry has bandwidth for one copy, so a fallback gains nothing.
host: {up: 12.5Mbit/s, down: 12.5Mbit/s}
seed_host: {up: 12.5Mbit/s, down: 12.5Mbit/s}
wan: {rtt: 30ms, out: 12.5Mbit/s, in: 12.5Mbit/s}
origin: {egress: 12.5Mbit/s, rtt: 30ms}
zones:
  - {name: a, hosts: 5, seeds: 2, rtt: 100us}
  - {name: b, hosts: 7, rtt: 100us}
  - {name: c, hosts: 7, rtt: 100us}
layers: [{size: 16MiB, count: 2}]
goals: {origin_copies: 1.052, complete: true}
