name: slow-start-width
about: The registry is far away, so the head office seems thin while TCP starts. The site still has to stand back.
seed: 600981
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 50Mbit/s, out: 50Mbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 71ms}
origin: {zone: "", egress: 1Gbit/s, rtt: 80ms, per_connection: 800Mbit/s}
layers:
  - {size: 19500kB}
  - {size: 515kB}
  - {size: 34875kB}
  - {size: 2522kB}
  - {size: 2kB}
  - {size: 997kB}
  - {size: 34698kB}
pull: {parallel: 3}
settle: 10s
