name: crowded-importer
about: A host with a slow link imports for its zone. Pieces from its neighbours must not crowd these out.
seed: 601291
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 3, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: c, in: 25Gbit/s, out: 25Gbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 2Gbit/s, out: 2Gbit/s, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 108ms}
    - {a: a, b: c, rtt: 68ms}
    - {a: a, b: d, rtt: 77ms}
    - {a: b, b: c, rtt: 70ms}
    - {a: b, b: d, rtt: 83ms}
    - {a: c, b: d, rtt: 77ms}
origin: {zone: "", egress: 5Gbit/s, rtt: 10ms, per_connection: 400Mbit/s}
layers:
  - {size: 29MB}
  - {size: 247kB}
  - {size: 44719kB}
  - {size: 19kB}
  - {size: 427kB}
  - {size: 5kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 200Mbit/s, down: 200Mbit/s}}]
settle: 10s
