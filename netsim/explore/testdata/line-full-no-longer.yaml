name: line-full-no-longer
about: The line of a site is full while it reads. Then it waits for a thin uplink, and has to probe again.
seed: 754023
zones:
  - {name: a, in: 25Gbit/s, out: 25Gbit/s, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 20Mbit/s, out: 20Mbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 20Mbit/s, out: 4Mbit/s, hosts: 7, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 88ms}
    - {a: a, b: c, rtt: 44ms}
    - {a: b, b: c, rtt: 90ms}
origin: {zone: "", egress: 2Gbit/s, rtt: 10ms, per_connection: 400Mbit/s}
layers:
  - {size: 7250kB}
  - {size: 6321kB}
  - {size: 5030kB}
  - {size: 460kB}
  - {size: 5kB}
  - {size: 1kB}
  - {size: 9507kB}
  - {size: 6283kB}
pull: {parallel: 3}
settle: 10s
