name: slow-hosts-of-seed
about: All hosts beside a seed have slow links. Other zones have to ask the seed for what it has read.
seed: 600145
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: c, in: 5Gbit/s, out: 5Gbit/s, hosts: 2, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: d, in: 25Gbit/s, out: 25Gbit/s, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: e, in: 5Gbit/s, out: 5Gbit/s, hosts: 2, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 87ms}
    - {a: a, b: c, rtt: 77ms}
    - {a: a, b: d, rtt: 45ms}
    - {a: a, b: e, rtt: 83ms}
    - {a: b, b: c, rtt: 52ms}
    - {a: b, b: d, rtt: 72ms}
    - {a: b, b: e, rtt: 84ms}
    - {a: c, b: d, rtt: 62ms}
    - {a: c, b: e, rtt: 62ms}
    - {a: d, b: e, rtt: 68ms}
origin: {zone: "", egress: 25Gbit/s, rtt: 5ms, per_connection: 800Mbit/s}
layers:
  - {size: 3600kB}
  - {size: 145375kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 200Mbit/s, down: 200Mbit/s}}]
settle: 10s
