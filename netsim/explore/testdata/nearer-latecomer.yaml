name: nearer-latecomer
about: A far zone has begun to read when hosts beside the registry arrive. It hands the reading over.
seed: 300259
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 3, host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 25Gbit/s, down: 25Gbit/s}, unreachable: 30%}
  - {name: c, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 25Gbit/s, down: 25Gbit/s}, unreachable: 100%}
  - {name: d, in: 2Gbit/s, out: 2Gbit/s, hosts: 4, host: {up: 25Gbit/s, down: 25Gbit/s}, unreachable: 50%}
  - {name: e, in: 1Gbit/s, out: 1Gbit/s, hosts: 1, host: {up: 25Gbit/s, down: 25Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 88ms}
    - {a: a, b: c, rtt: 51ms}
    - {a: a, b: d, rtt: 102ms}
    - {a: a, b: e, rtt: 94ms}
    - {a: b, b: c, rtt: 93ms}
    - {a: b, b: d, rtt: 64ms}
    - {a: b, b: e, rtt: 36ms}
    - {a: c, b: d, rtt: 113ms}
    - {a: c, b: e, rtt: 95ms}
    - {a: d, b: e, rtt: 70ms}
origin: {zone: a, egress: 5Gbit/s, rtt: 2ms}
layers:
  - {size: 3600kB}
  - {size: 17kB}
  - {size: 25988kB}
  - {size: 116MB}
  - {size: 11kB}
  - {size: 4998kB}
  - {size: 4038kB}
  - {size: 91kB}
  - {size: 26949kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 3s}]
settle: 10s
