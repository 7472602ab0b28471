name: one-successor
about: The seed loses power. The hosts are late then, but must not all read what it has left.
seed: 60821
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 18, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
origin: {zone: a, egress: 10Gbit/s, rtt: 1ms}
layers:
  - {size: 29MB}
  - {size: 998kB}
  - {size: 9417kB}
  - {size: 3704kB}
  - {size: 93MB}
pull: {parallel: 6, retry: 1s}
faults: [{at: 821ms, kill_seeds: 1, silent: true}]
settle: 10s
