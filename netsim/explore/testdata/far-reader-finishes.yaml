name: far-reader-finishes
about: A nearer host comes, and is no quicker. Stopping the far reader would only waste bytes.
seed: 702259
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 9, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 69ms}
origin: {zone: a, egress: 2Gbit/s, rtt: 5ms}
layers:
  - {size: 3600kB}
  - {size: 2237kB}
  - {size: 146MB}
  - {size: 6580kB}
  - {size: 48080kB}
  - {size: 15kB}
  - {size: 39539kB}
  - {size: 2889kB}
  - {size: 733kB}
  - {size: 246kB}
  - {size: 148kB}
  - {size: 8567kB}
pull: {parallel: 6}
arrivals: [{kind: uniform, over: 5s}]
settle: 10s
