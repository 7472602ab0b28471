name: far-cloud
about: All seeds start slowly, because the registry is far away. No host may read again what its seed is about to read.
seed: 201919
zones:
  - {name: a, in: 5Gbit/s, out: 5Gbit/s, hosts: 2, host: {up: 25Gbit/s, down: 25Gbit/s}, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 25Gbit/s, down: 25Gbit/s}, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: c, in: 25Gbit/s, out: 25Gbit/s, hosts: 1, host: {up: 25Gbit/s, down: 25Gbit/s}, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 37ms}
    - {a: a, b: c, rtt: 74ms}
    - {a: b, b: c, rtt: 81ms}
origin: {zone: "", egress: 2Gbit/s, rtt: 120ms}
layers:
  - {size: 29MB}
  - {size: 257MB}
pull: {parallel: 3}
settle: 10s
