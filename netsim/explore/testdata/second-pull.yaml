name: second-pull
about: The nodes have pulled before. The slow start of the seed must not make the first host read for itself.
seed: 300278
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 25Gbit/s, out: 25Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 1Gbit/s, out: 1Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: d, in: 10Gbit/s, out: 10Gbit/s, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 98ms}
    - {a: a, b: c, rtt: 100ms}
    - {a: a, b: d, rtt: 50ms}
    - {a: b, b: c, rtt: 60ms}
    - {a: b, b: d, rtt: 84ms}
    - {a: c, b: d, rtt: 86ms}
origin: {zone: a, egress: 25Gbit/s, rtt: 2ms}
layers:
  - {size: 29MB}
  - {size: 159500kB}
pull: {parallel: 6}
arrivals: [{kind: rolling, over: 12s}]
earlier_pulls: 1
settle: 10s
