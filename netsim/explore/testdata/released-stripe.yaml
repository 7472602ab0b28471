name: released-stripe
about: A slow host gives a stripe back to a far arbiter. A fast host must get it soon, although its claim may arrive first.
seed: 203179
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 25Gbit/s, out: 25Gbit/s, hosts: 1, host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: c, in: 1Gbit/s, out: 1Gbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 5Gbit/s, out: 5Gbit/s, hosts: 4, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 82ms}
    - {a: a, b: c, rtt: 81ms}
    - {a: a, b: d, rtt: 51ms}
    - {a: b, b: c, rtt: 55ms}
    - {a: b, b: d, rtt: 75ms}
    - {a: c, b: d, rtt: 60ms}
origin: {zone: a, egress: 25Gbit/s, rtt: 1ms}
layers:
  - {size: 49MB}
  - {size: 8976kB}
  - {size: 9848kB}
  - {size: 59kB}
  - {size: 20136kB}
  - {size: 841kB}
  - {size: 199kB}
  - {size: 5390kB}
  - {size: 16177kB}
  - {size: 19kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 200Mbit/s, down: 200Mbit/s}}]
settle: 10s
