name: idle-exporters
about: Single hosts import from zone a. They must not all stay with the peer that answered first.
seed: 200377
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 2Gbit/s, out: 2Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 2Gbit/s, out: 2Gbit/s, hosts: 2, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: d, in: 25Gbit/s, out: 25Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: e, in: 5Gbit/s, out: 5Gbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 43ms}
    - {a: a, b: c, rtt: 38ms}
    - {a: a, b: d, rtt: 53ms}
    - {a: a, b: e, rtt: 54ms}
    - {a: b, b: c, rtt: 45ms}
    - {a: b, b: d, rtt: 60ms}
    - {a: b, b: e, rtt: 61ms}
    - {a: c, b: d, rtt: 45ms}
    - {a: c, b: e, rtt: 52ms}
    - {a: d, b: e, rtt: 49ms}
origin: {zone: a, egress: 10Gbit/s, rtt: 2ms}
layers:
  - {size: 29MB}
  - {size: 7070kB}
  - {size: 56145kB}
  - {size: 4241kB}
  - {size: 892kB}
  - {size: 52192kB}
  - {size: 8kB}
  - {size: 17kB}
  - {size: 4839kB}
  - {size: 13kB}
  - {size: 499kB}
  - {size: 3kB}
pull: {parallel: 6}
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
