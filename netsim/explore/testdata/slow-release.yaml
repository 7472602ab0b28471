name: slow-release
about: The release of a stripe reaches the far arbiter after the claim of the next reader.
seed: 300979
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 25Gbit/s, out: 25Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 5Gbit/s, out: 5Gbit/s, hosts: 5, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 60ms}
    - {a: a, b: c, rtt: 119ms}
    - {a: a, b: d, rtt: 73ms}
    - {a: b, b: c, rtt: 89ms}
    - {a: b, b: d, rtt: 43ms}
    - {a: c, b: d, rtt: 76ms}
origin: {zone: a, egress: 10Gbit/s, rtt: 5ms}
layers:
  - {size: 3600kB}
  - {size: 126MB}
  - {size: 16203kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
