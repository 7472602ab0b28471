name: hanging-seed
about: The only seed hangs for 10 s. Others read in its place, and it reads nothing twice when it goes on.
seed: 61799
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 25Gbit/s, out: 25Gbit/s, hosts: 3, host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 81ms}
    - {a: a, b: c, rtt: 100ms}
    - {a: b, b: c, rtt: 59ms}
origin: {zone: "", egress: 1Gbit/s, rtt: 20ms, per_connection: 400Mbit/s}
layers:
  - {size: 3600kB}
  - {size: 106MB}
  - {size: 176kB}
  - {size: 46205kB}
pull: {parallel: 3, retry: 1s}
faults: [{at: 879ms, stop_seeds: 1, for: 10s}]
settle: 10s
