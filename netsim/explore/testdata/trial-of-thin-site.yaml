name: trial-of-thin-site
about: A site tries another that sends very little. The trial must not hold up the end.
seed: 300429
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 50Mbit/s, out: 10Mbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 100%}
  - {name: c, in: 200Mbit/s, out: 200Mbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 100Mbit/s, out: 20Mbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 50%}
wan:
  pairs:
    - {a: a, b: b, rtt: 88ms}
    - {a: a, b: c, rtt: 83ms}
    - {a: a, b: d, rtt: 58ms}
    - {a: b, b: c, rtt: 43ms}
    - {a: b, b: d, rtt: 70ms}
    - {a: c, b: d, rtt: 65ms}
origin: {zone: a, egress: 2Gbit/s, rtt: 1ms}
layers:
  - {size: 19500kB}
  - {size: 19kB}
  - {size: 30782kB}
  - {size: 27435kB}
  - {size: 6945kB}
  - {size: 651kB}
pull: {parallel: 3}
settle: 10s
