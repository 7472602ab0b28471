name: near-cloud
about: The only seed is far away, behind a narrow line, and the registry is near. Probes must prove that within their budget.
seed: 202892
zones:
  - {name: a, in: 500Mbit/s, out: 500Mbit/s, hosts: 3, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 6, host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: c, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 500Mbit/s, out: 500Mbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 53ms}
    - {a: a, b: c, rtt: 57ms}
    - {a: a, b: d, rtt: 69ms}
    - {a: b, b: c, rtt: 76ms}
    - {a: b, b: d, rtt: 70ms}
    - {a: c, b: d, rtt: 96ms}
origin: {zone: "", egress: 5Gbit/s, rtt: 5ms}
layers:
  - {size: 3600kB}
  - {size: 122500kB}
pull: {parallel: 6}
arrivals: [{kind: uniform, over: 1m20s}]
settle: 10s
