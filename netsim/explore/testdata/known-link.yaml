name: known-link
about: The seed reads faster than hosts can receive. Hosts that have found that out do not probe again.
seed: 303224
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 11, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
origin: {zone: a, egress: 10Gbit/s, rtt: 5ms}
layers:
  - {size: 29MB}
  - {size: 225500kB}
pull: {parallel: 3}
arrivals: [{kind: rolling, over: 22s}]
earlier_pulls: 1
settle: 10s
