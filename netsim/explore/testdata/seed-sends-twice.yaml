name: seed-sends-twice
about: A seed is no quicker than its hosts, and has to serve another zone too.
seed: 650203
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 2Gbit/s, out: 2Gbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 55ms}
origin: {zone: a, egress: 5Gbit/s, rtt: 5ms}
layers:
  - {size: 10800kB}
  - {size: 8424kB}
  - {size: 24309kB}
  - {size: 132396kB}
  - {size: 91557kB}
  - {size: 15081kB}
  - {size: 5556kB}
  - {size: 117549kB}
pull: {parallel: 6}
settle: 10s
