name: one-stall
about: A busy seed stalls once, with several requests under way. That is no reason to avoid it for the rest of the pull.
seed: 830200
zones:
  - {name: a, in: 500Mbit/s, out: 500Mbit/s, hosts: 2, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
origin: {zone: "", egress: 300Mbit/s, rtt: 80ms, per_connection: 400Mbit/s}
layers:
  - {size: 145MB}
  - {size: 1495kB}
  - {size: 15kB}
  - {size: 36315kB}
  - {size: 80kB}
  - {size: 40kB}
  - {size: 260480kB}
  - {size: 179255kB}
pull: {parallel: 3}
processors: {wait: 300ms, turn: 100ms}
settle: 10s
