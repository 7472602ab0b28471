name: four-sites
about: >
  Four sites have a seed each, and only the hosts beside the registry pull. Does anything cross between the sites,
  and are the hosts done sooner than directly?
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
zones:
  - {name: home, hosts: 3, seeds: 1}
  - {name: far, count: 3, hosts: 0, seeds: 1}
wan: {rtt: 60ms, out: 500Mbit/s, in: 500Mbit/s}
origin: {zone: home, egress: 1Gbit/s, rtt: 1ms}
layers: [{size: 64MiB, count: 2}]
arrivals: [{kind: at_once, at: 8s}]
settle: 10s
goals: {origin_copies: 1.000, crossed_copies: 0.005, complete: true}
