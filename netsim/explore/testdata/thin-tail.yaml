name: thin-tail
about: The head office lacks only a few pieces that thin sites have read.
seed: 302325
zones:
  - {name: a, in: 5Gbit/s, out: 5Gbit/s, hosts: 5, host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 20Mbit/s, out: 20Mbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 100Mbit/s, out: 100Mbit/s, hosts: 7, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 66ms}
    - {a: a, b: c, rtt: 65ms}
    - {a: b, b: c, rtt: 87ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 5ms, per_connection: 800Mbit/s}
layers:
  - {size: 3600kB}
  - {size: 1427kB}
  - {size: 658kB}
  - {size: 1kB}
  - {size: 4460kB}
  - {size: 6802kB}
  - {size: 504kB}
  - {size: 53kB}
  - {size: 135kB}
  - {size: 8081kB}
  - {size: 8673kB}
  - {size: 939kB}
pull: {parallel: 3}
settle: 10s
