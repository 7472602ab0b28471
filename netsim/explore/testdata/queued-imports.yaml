name: queued-imports
about: Imports queue because the host's link is full. Moving them to other connections would bring them twice.
seed: 632252
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 500Mbit/s, out: 500Mbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 5Gbit/s, out: 5Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 10Gbit/s, out: 10Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 60ms}
    - {a: a, b: c, rtt: 67ms}
    - {a: a, b: d, rtt: 106ms}
    - {a: b, b: c, rtt: 37ms}
    - {a: b, b: d, rtt: 88ms}
    - {a: c, b: d, rtt: 83ms}
origin: {zone: a, egress: 1Gbit/s, rtt: 5ms}
layers:
  - {size: 78MB}
  - {size: 7kB}
  - {size: 402kB}
  - {size: 4374kB}
  - {size: 191500kB}
  - {size: 2485kB}
  - {size: 11kB}
  - {size: 244kB}
  - {size: 3kB}
  - {size: 454kB}
pull: {parallel: 6}
arrivals: [{kind: uniform, over: 1m30s}]
settle: 10s
