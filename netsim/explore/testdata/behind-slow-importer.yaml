name: behind-slow-importer
about: A host comes a little after one with a slow link. It has to import for itself.
seed: 650096
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 3, host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: c, in: 500Mbit/s, out: 500Mbit/s, hosts: 3, host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 86ms}
    - {a: a, b: c, rtt: 70ms}
    - {a: b, b: c, rtt: 46ms}
origin: {zone: a, egress: 1Gbit/s, rtt: 5ms}
layers:
  - {size: 58MB}
  - {size: 14kB}
  - {size: 34950kB}
  - {size: 151MB}
  - {size: 874kB}
  - {size: 14kB}
  - {size: 79056kB}
pull: {parallel: 6}
arrivals: [{kind: uniform, over: 16s}]
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
