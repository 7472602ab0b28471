name: slow-first-exports
about: The seed's first uploads to zone b are slow only because TCP is starting. It must not hold back the next ones.
seed: 201385
zones:
  - {name: a, in: 2Gbit/s, out: 2Gbit/s, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 25Gbit/s, down: 25Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 90ms}
origin: {zone: "", egress: 5Gbit/s, rtt: 120ms}
layers:
  - {size: 29MB}
  - {size: 18kB}
  - {size: 46767kB}
  - {size: 8253kB}
  - {size: 107kB}
  - {size: 621kB}
  - {size: 737kB}
  - {size: 18kB}
  - {size: 5kB}
  - {size: 4194kB}
  - {size: 281kB}
pull: {parallel: 3}
settle: 10s
