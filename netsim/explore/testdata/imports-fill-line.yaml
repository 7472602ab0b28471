name: imports-fill-line
about: Imports fill a site's line while its seeds still read from a cloud. The idle head office reads the rest.
seed: 160341
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 7, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 2, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 200Mbit/s, out: 40Mbit/s, hosts: 9, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 66ms}
origin: {zone: "", egress: 2Gbit/s, rtt: 10ms}
layers:
  - {size: 49MB}
  - {size: 87kB}
  - {size: 14kB}
  - {size: 430kB}
  - {size: 12kB}
  - {size: 4621kB}
  - {size: 48472kB}
  - {size: 3kB}
pull: {parallel: 3}
settle: 10s
