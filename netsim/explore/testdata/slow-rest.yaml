name: slow-rest
about: Most of the image has come quickly from the own zone. That must not hide how slowly the rest comes.
seed: 621903
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 6, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 100Mbit/s, out: 20Mbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 200Mbit/s, out: 40Mbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 56ms}
    - {a: a, b: c, rtt: 58ms}
    - {a: b, b: c, rtt: 32ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 5ms}
layers:
  - {size: 29MB}
  - {size: 15kB}
  - {size: 16kB}
  - {size: 57597kB}
pull: {parallel: 3}
settle: 10s
