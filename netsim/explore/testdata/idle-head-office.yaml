name: idle-head-office
about: Two thin sites import from each other. They must not leave the head office idle.
seed: 300039
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 25Gbit/s, down: 25Gbit/s}, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 50Mbit/s, out: 50Mbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 100Mbit/s, out: 100Mbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 66ms}
    - {a: a, b: c, rtt: 83ms}
    - {a: b, b: c, rtt: 57ms}
origin: {zone: a, egress: 5Gbit/s, rtt: 1ms}
layers:
  - {size: 12250kB}
  - {size: 13728kB}
  - {size: 15kB}
  - {size: 909kB}
  - {size: 14664kB}
  - {size: 9kB}
  - {size: 640kB}
  - {size: 14625kB}
  - {size: 9047kB}
  - {size: 16812kB}
pull: {parallel: 6}
earlier_pulls: 1
settle: 10s
