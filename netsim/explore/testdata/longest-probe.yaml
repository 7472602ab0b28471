name: longest-probe
about: A probe that is longer than TCP's window is the last one.
seed: 701534
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 30%}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 1, host: {up: 10Gbit/s, down: 10Gbit/s}, unreachable: 50%}
wan:
  pairs:
    - {a: a, b: b, rtt: 75ms}
origin: {zone: "", egress: 2Gbit/s, rtt: 40ms}
layers:
  - {size: 3600kB}
  - {size: 1224MB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 4s}]
settle: 10s
