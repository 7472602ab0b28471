name: unbegun-layers
about: A thin site gets the manifest first. It must not keep leases on layers that it cannot begin.
seed: 750489
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 1, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 100Mbit/s, out: 100Mbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 76ms}
origin: {zone: "", egress: 300Mbit/s, rtt: 120ms, per_connection: 800Mbit/s}
layers:
  - {size: 39MB}
  - {size: 29592kB}
  - {size: 11kB}
  - {size: 4947kB}
  - {size: 893kB}
  - {size: 8906kB}
  - {size: 12kB}
  - {size: 9845kB}
  - {size: 3257kB}
  - {size: 1814kB}
  - {size: 36629kB}
  - {size: 26615kB}
pull: {manifest: true, parallel: 3}
settle: 10s
