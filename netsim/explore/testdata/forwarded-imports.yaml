name: forwarded-imports
about: Imports between two hosts behind NAT pass a third node, so far peers that send directly go first.
seed: 771013
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 30%}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 100%}
  - {name: c, in: 5Gbit/s, out: 5Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 100%}
  - {name: d, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 25Gbit/s, down: 25Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 87ms}
    - {a: a, b: c, rtt: 66ms}
    - {a: a, b: d, rtt: 70ms}
    - {a: b, b: c, rtt: 91ms}
    - {a: b, b: d, rtt: 119ms}
    - {a: c, b: d, rtt: 58ms}
origin: {zone: a, egress: 5Gbit/s, rtt: 5ms}
layers:
  - {size: 3600kB}
  - {size: 352500kB}
pull: {parallel: 3}
settle: 10s
