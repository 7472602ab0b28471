name: slow-moment
about: Imports of a long pull are slow for a moment. That is no reason for a second read.
seed: 650240
zones:
  - {name: a, in: 500Mbit/s, out: 500Mbit/s, hosts: 5, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 2Gbit/s, out: 2Gbit/s, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: c, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 80ms}
    - {a: a, b: c, rtt: 37ms}
    - {a: b, b: c, rtt: 87ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 20ms, per_connection: 800Mbit/s}
layers:
  - {size: 116MB}
  - {size: 856MB}
pull: {parallel: 3}
arrivals: [{kind: rolling, over: 9s}]
settle: 10s
