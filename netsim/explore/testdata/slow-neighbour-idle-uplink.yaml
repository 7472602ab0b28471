name: slow-neighbour-idle-uplink
about: The reader has one slow neighbour. That does not fill its uplink, so its exports need not yield.
seed: 830389
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 121ms}
    - {a: a, b: c, rtt: 103ms}
    - {a: b, b: c, rtt: 84ms}
origin: {zone: a, egress: 5Gbit/s, rtt: 5ms}
layers:
  - {size: 390MB}
  - {size: 321875kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
