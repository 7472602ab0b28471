name: first-in-far-zone
about: the first host of a data centre 60 ms away pulls an ordinary image. It is not to be later than directly
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
zones:
  - {name: home, hosts: 0, seeds: 1}
  - {name: far, hosts: 1}
wan: {rtt: 60ms}
origin: {zone: home, egress: 1Gbit/s, rtt: 1ms}
layers: [{size: 4MiB, count: 12}]
arrivals: [{kind: at_once, at: 8s}]
goals: {origin_copies: 1.000, crossed_copies: 1.000, complete: true}
