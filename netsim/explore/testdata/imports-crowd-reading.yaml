name: imports-crowd-reading
about: The imports of a narrow zone must not slow down the part that it reads for all.
seed: 652591
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 500Mbit/s, out: 500Mbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 10Gbit/s, out: 10Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: e, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 77ms}
    - {a: a, b: c, rtt: 49ms}
    - {a: a, b: d, rtt: 100ms}
    - {a: a, b: e, rtt: 75ms}
    - {a: b, b: c, rtt: 86ms}
    - {a: b, b: d, rtt: 53ms}
    - {a: b, b: e, rtt: 58ms}
    - {a: c, b: d, rtt: 109ms}
    - {a: c, b: e, rtt: 84ms}
    - {a: d, b: e, rtt: 63ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 10ms}
layers:
  - {size: 29MB}
  - {size: 334500kB}
pull: {parallel: 3}
settle: 10s
