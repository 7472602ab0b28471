name: seed-in-far-zone
about: >
  The registry and all hosts are in one data centre, and the only seed is in another. Do the hosts read the registry
  themselves, or does the image go there and back?
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
zones:
  - {name: home, hosts: 6}
  - {name: far, hosts: 0, seeds: 1}
wan: {rtt: 12ms}
origin: {zone: home, egress: 2Gbit/s, rtt: 20ms}
layers: [{size: 40MB}, {size: 10MB, count: 2}]
goals: {origin_copies: 1.000, crossed_copies: 0.010, complete: true}
