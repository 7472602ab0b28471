name: slow-cloud
about: Three zones share a slow registry. Those that get less must not stop their requests as if their lines were thin.
seed: 200977
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 1Gbit/s, out: 1Gbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 500Mbit/s, out: 500Mbit/s, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 54ms}
    - {a: a, b: c, rtt: 51ms}
    - {a: a, b: d, rtt: 84ms}
    - {a: b, b: c, rtt: 75ms}
    - {a: b, b: d, rtt: 104ms}
    - {a: c, b: d, rtt: 71ms}
origin: {zone: "", egress: 300Mbit/s, rtt: 10ms, per_connection: 800Mbit/s}
layers:
  - {size: 78MB}
  - {size: 11621kB}
  - {size: 53621kB}
  - {size: 52594kB}
  - {size: 2kB}
pull: {parallel: 3}
settle: 10s
