name: one-line-out
about: Four zones import from one whose line is narrow. They must take different pieces, and pass them on.
seed: 200047
zones:
  - {name: a, in: 500Mbit/s, out: 500Mbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 500Mbit/s, out: 500Mbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 500Mbit/s, out: 500Mbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 1Gbit/s, out: 1Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: e, in: 10Gbit/s, out: 10Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 84ms}
    - {a: a, b: c, rtt: 80ms}
    - {a: a, b: d, rtt: 47ms}
    - {a: a, b: e, rtt: 36ms}
    - {a: b, b: c, rtt: 58ms}
    - {a: b, b: d, rtt: 69ms}
    - {a: b, b: e, rtt: 78ms}
    - {a: c, b: d, rtt: 95ms}
    - {a: c, b: e, rtt: 86ms}
    - {a: d, b: e, rtt: 41ms}
origin: {zone: "", egress: 25Gbit/s, rtt: 120ms, per_connection: 400Mbit/s}
layers:
  - {size: 3600kB}
  - {size: 106MB}
  - {size: 7279kB}
  - {size: 31306kB}
  - {size: 126kB}
  - {size: 920kB}
  - {size: 50708kB}
  - {size: 240kB}
  - {size: 22912kB}
  - {size: 42905kB}
pull: {parallel: 3}
settle: 10s
