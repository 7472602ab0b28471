name: wide-despite-imports
about: A zone reads little because it imports too. It is not thin.
seed: 700468
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 500Mbit/s, out: 500Mbit/s, hosts: 6, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 64ms}
    - {a: a, b: c, rtt: 39ms}
    - {a: b, b: c, rtt: 63ms}
origin: {zone: "", egress: 1Gbit/s, rtt: 40ms}
layers:
  - {size: 49MB}
  - {size: 116MB}
pull: {parallel: 3}
processors: {wait: 10ms, turn: 100ms}
settle: 10s
