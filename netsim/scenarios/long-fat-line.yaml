name: long-fat-line
about: one large layer over a link of 2 Gbit/s and 80 ms. It leaves the registry once, and fills the link
host: {up: 2Gbit/s, down: 2Gbit/s}
seed_host: {up: 2Gbit/s, down: 2Gbit/s}
zones:
  - {name: home, hosts: 0, seeds: 1}
  - {name: far, hosts: 1}
wan: {rtt: 80ms}
origin: {zone: home, egress: 2Gbit/s, rtt: 1ms}
layers: [{size: 512MiB}]
arrivals: [{kind: at_once, at: 8s}]
goals: {origin_copies: 1.000, crossed_copies: 1.000, complete: true}
