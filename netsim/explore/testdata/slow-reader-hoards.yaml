name: slow-reader-hoards
about: One of three readers has half the link of the others. It must not hold so many stripes that they wait for it in the end.
seed: 811479
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 100Mbit/s, out: 100Mbit/s, hosts: 10, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 50%}
wan:
  pairs:
    - {a: a, b: b, rtt: 70ms}
origin: {zone: a, egress: 10Gbit/s, rtt: 5ms}
layers:
  - {size: 18000kB}
  - {size: 5775kB}
  - {size: 378750kB}
  - {size: 95kB}
  - {size: 6180kB}
  - {size: 10kB}
  - {size: 35kB}
  - {size: 161740kB}
  - {size: 40150kB}
  - {size: 75kB}
  - {size: 3465kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 500Mbit/s, down: 500Mbit/s}}]
settle: 10s
