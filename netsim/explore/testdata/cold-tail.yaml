name: cold-tail
about: The last pieces must not wait for new lines to the second seed.
seed: 60476
zones:
  - {name: a, in: 25Gbit/s, out: 25Gbit/s, hosts: 1, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 2Gbit/s, out: 2Gbit/s, seeds: 2, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 94ms}
origin: {zone: "", egress: 5Gbit/s, rtt: 10ms}
layers:
  - {size: 82MB}
pull: {parallel: 3}
settle: 10s
