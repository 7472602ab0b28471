name: site-sends-little
about: A site receives 200 Mbit/s and sends a fifth of that. The head office must not wait for it.
seed: 701379
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 6, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 50Mbit/s, out: 50Mbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 200Mbit/s, out: 40Mbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 20Mbit/s, out: 20Mbit/s, hosts: 6, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 97ms}
    - {a: a, b: c, rtt: 59ms}
    - {a: a, b: d, rtt: 98ms}
    - {a: b, b: c, rtt: 100ms}
    - {a: b, b: d, rtt: 45ms}
    - {a: c, b: d, rtt: 101ms}
origin: {zone: "", egress: 1Gbit/s, rtt: 80ms, per_connection: 400Mbit/s}
layers:
  - {size: 12250kB}
  - {size: 7454kB}
  - {size: 12kB}
  - {size: 12002kB}
  - {size: 2kB}
pull: {parallel: 3}
settle: 10s
