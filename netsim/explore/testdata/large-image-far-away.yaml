name: large-image-far-away
about: A host beside the registry cannot get a large image from a far zone in time.
seed: 650858
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 25Gbit/s, out: 25Gbit/s, hosts: 10, host: {up: 25Gbit/s, down: 25Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 82ms}
origin: {zone: a, egress: 25Gbit/s, rtt: 1ms}
layers:
  - {size: 156MB}
  - {size: 15886kB}
  - {size: 478kB}
  - {size: 16528kB}
  - {size: 182kB}
  - {size: 65198kB}
  - {size: 69138kB}
  - {size: 74kB}
  - {size: 89662kB}
pull: {parallel: 6}
arrivals: [{kind: uniform, over: 18m0s}]
settle: 10s
