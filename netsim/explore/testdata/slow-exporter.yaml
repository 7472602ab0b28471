name: slow-exporter
about: One host of zone a has a slow link. It must not fill the window of those who import from there.
seed: 60740
zones:
  - {name: a, in: 25Gbit/s, out: 25Gbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 82ms}
    - {a: a, b: c, rtt: 62ms}
    - {a: b, b: c, rtt: 114ms}
origin: {zone: "", egress: 25Gbit/s, rtt: 40ms, per_connection: 800Mbit/s}
layers:
  - {size: 29MB}
  - {size: 9942kB}
  - {size: 39044kB}
  - {size: 1304kB}
  - {size: 8459kB}
  - {size: 40434kB}
  - {size: 39315kB}
  - {size: 483kB}
  - {size: 851kB}
pull: {parallel: 3}
arrivals: [{kind: rolling, over: 4m0s}]
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
