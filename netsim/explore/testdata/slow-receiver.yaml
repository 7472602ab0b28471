name: slow-receiver
about: One of two hosts has a slow link. It must not take all uploads of the seed.
seed: 60921
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 20Mbit/s, out: 4Mbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 20Mbit/s, out: 4Mbit/s, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 74ms}
    - {a: a, b: d, rtt: 56ms}
    - {a: b, b: d, rtt: 88ms}
origin: {zone: a, egress: 25Gbit/s, rtt: 1ms}
layers:
  - {size: 14500kB}
  - {size: 3MB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
