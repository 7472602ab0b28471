name: cold-after-hold
about: A zone has held its imports back to read its share. They start slowly afterwards, which is no reason to read the rest again.
seed: 810301
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 1, host: {up: 25Gbit/s, down: 25Gbit/s}, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: c, in: 2Gbit/s, out: 2Gbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 57ms}
    - {a: a, b: c, rtt: 119ms}
    - {a: b, b: c, rtt: 114ms}
origin: {zone: "", egress: 5Gbit/s, rtt: 10ms}
layers:
  - {size: 245MB}
  - {size: 1266250kB}
pull: {parallel: 3}
settle: 10s
