name: scattered-leases
about: A host reads a far registry for its zone. Each arbiter grants scattered pieces, and a request for each would make it late.
seed: 778473
zones:
  - {name: a, in: 500Mbit/s, out: 500Mbit/s, hosts: 4, host: {up: 25Gbit/s, down: 25Gbit/s}, seeds: 2, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 200Mbit/s, out: 200Mbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 50Mbit/s, out: 50Mbit/s, hosts: 6, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 200Mbit/s, out: 200Mbit/s, hosts: 6, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 68ms}
    - {a: a, b: c, rtt: 52ms}
    - {a: a, b: d, rtt: 98ms}
    - {a: b, b: c, rtt: 58ms}
    - {a: b, b: d, rtt: 122ms}
    - {a: c, b: d, rtt: 94ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 5ms}
layers:
  - {size: 29MB}
  - {size: 377kB}
  - {size: 4924kB}
  - {size: 352kB}
  - {size: 470kB}
  - {size: 548kB}
  - {size: 718kB}
  - {size: 20kB}
  - {size: 11kB}
  - {size: 7207kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 1s}]
classes: [{name: old, share: 20%, host: {up: 500Mbit/s, down: 500Mbit/s}}]
settle: 10s
