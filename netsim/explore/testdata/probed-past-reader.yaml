name: probed-past-reader
about: The only reader has a slow link. A probe shows more than it gets, and has to count.
seed: 623127
zones:
  - {name: a, in: 25Gbit/s, out: 25Gbit/s, hosts: 5, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 100Mbit/s, out: 100Mbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 20Mbit/s, out: 4Mbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 50Mbit/s, out: 10Mbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 60ms}
    - {a: a, b: c, rtt: 32ms}
    - {a: a, b: d, rtt: 43ms}
    - {a: b, b: c, rtt: 58ms}
    - {a: b, b: d, rtt: 49ms}
    - {a: c, b: d, rtt: 45ms}
origin: {zone: a, egress: 1Gbit/s, rtt: 2ms}
layers:
  - {size: 12250kB}
  - {size: 20375kB}
  - {size: 1898kB}
  - {size: 255kB}
pull: {parallel: 6}
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
