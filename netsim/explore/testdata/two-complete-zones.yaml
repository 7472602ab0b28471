name: two-complete-zones
about: Two zones have the image, and one has a thin uplink. A third has to import from both.
seed: 602937
zones:
  - {name: a, in: 500Mbit/s, out: 500Mbit/s, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 100Mbit/s, out: 100Mbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 200Mbit/s, out: 40Mbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 61ms}
    - {a: a, b: c, rtt: 40ms}
    - {a: b, b: c, rtt: 65ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 40ms, per_connection: 800Mbit/s}
layers:
  - {size: 39MB}
  - {size: 6584kB}
  - {size: 6346kB}
  - {size: 55838kB}
  - {size: 206kB}
  - {size: 18385kB}
  - {size: 3kB}
  - {size: 10kB}
  - {size: 3465kB}
  - {size: 6999kB}
  - {size: 32250kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 2s}]
classes: [{name: old, share: 20%, host: {up: 500Mbit/s, down: 500Mbit/s}}]
settle: 10s
