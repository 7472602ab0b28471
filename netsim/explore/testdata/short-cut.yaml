name: short-cut
about: A zone is cut off for 10 s. No other zone has the image, so it reads on as soon as it can.
seed: 60143
zones:
  - {name: a, in: 25Gbit/s, out: 25Gbit/s, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 87ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 10ms, per_connection: 800Mbit/s}
layers:
  - {size: 3600kB}
  - {size: 4509kB}
  - {size: 9151kB}
  - {size: 109kB}
  - {size: 16kB}
  - {size: 9kB}
pull: {parallel: 6, retry: 1s}
faults: [{at: 108ms, cut: b, for: 10s}]
settle: 10s
