name: imports-wait-on-quick-line
about: Imports that only wait on a quick connection stay there. Moved to another, they would enter the zone twice.
seed: 783451
zones:
  - {name: a, in: 25Gbit/s, out: 25Gbit/s, hosts: 6, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 7, host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 99ms}
origin: {zone: a, egress: 10Gbit/s, rtt: 1ms}
layers:
  - {size: 29MB}
  - {size: 53509kB}
  - {size: 21217kB}
  - {size: 13677kB}
  - {size: 7823kB}
  - {size: 20022kB}
  - {size: 53500kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 1s}]
earlier_pulls: 1
settle: 10s
