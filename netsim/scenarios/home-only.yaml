name: home-only
about: only hosts beside the registry pull, and each data centre has a seed. Nothing needs to cross between data centres
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
zones:
  - {name: home, hosts: 2, seeds: 1}
  - {name: far, count: 2, hosts: 0, seeds: 1}
wan: {rtt: 60ms, out: 500Mbit/s, in: 500Mbit/s}
origin: {zone: home, egress: 1Gbit/s, rtt: 1ms}
settle: 5s
layers: [{size: 64MiB, count: 2}]
goals: {origin_copies: 1.000, crossed_copies: 0.005, complete: true}
