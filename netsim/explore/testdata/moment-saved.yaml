name: moment-saved
about: A second read would save only a moment.
seed: 652070
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 25Gbit/s, out: 25Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 50%}
  - {name: c, in: 500Mbit/s, out: 500Mbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 50%}
  - {name: d, in: 5Gbit/s, out: 5Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 93ms}
    - {a: a, b: c, rtt: 82ms}
    - {a: a, b: d, rtt: 81ms}
    - {a: b, b: c, rtt: 47ms}
    - {a: b, b: d, rtt: 128ms}
    - {a: c, b: d, rtt: 115ms}
origin: {zone: a, egress: 10Gbit/s, rtt: 2ms}
layers:
  - {size: 29MB}
  - {size: 251kB}
  - {size: 734kB}
  - {size: 2103kB}
  - {size: 47816kB}
  - {size: 709kB}
  - {size: 40595kB}
  - {size: 185kB}
  - {size: 365kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 19m30s}]
settle: 10s
