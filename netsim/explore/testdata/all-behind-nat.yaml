name: all-behind-nat
about: Pieces between hosts pass the seed. They must not keep it from reading.
seed: 300240
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 11, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 100%, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
origin: {zone: a, egress: 2Gbit/s, rtt: 1ms}
layers:
  - {size: 49MB}
  - {size: 5184kB}
  - {size: 4321kB}
  - {size: 178kB}
  - {size: 17579kB}
  - {size: 244kB}
  - {size: 16kB}
  - {size: 13kB}
  - {size: 5940kB}
  - {size: 6830kB}
  - {size: 475kB}
pull: {parallel: 3}
settle: 10s
