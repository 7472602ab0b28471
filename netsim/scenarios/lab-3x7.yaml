name: lab-3x7
about: >
  Three zones, 30 ms apart, with six hosts and a seed each, and links and pipes of 50 Mbit/s. Do real nodes bring the
  image into each zone once?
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
goals: {last_over_bound: 1.42, origin_copies: 1.028, zone_copies: 1.000, complete: true}
