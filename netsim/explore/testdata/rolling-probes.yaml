name: rolling-probes
about: Peers fill the link of each host of a rolling update. Not each of them may probe.
seed: 650234
zones:
  - {name: a, in: 2Gbit/s, out: 2Gbit/s, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 5Gbit/s, out: 5Gbit/s, hosts: 7, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 68ms}
    - {a: a, b: c, rtt: 47ms}
    - {a: b, b: c, rtt: 59ms}
origin: {zone: a, egress: 5Gbit/s, rtt: 1ms}
layers:
  - {size: 624MB}
  - {size: 17kB}
  - {size: 549kB}
  - {size: 36504kB}
  - {size: 10kB}
  - {size: 51888kB}
  - {size: 21280kB}
  - {size: 79696kB}
  - {size: 1kB}
  - {size: 18kB}
  - {size: 7kB}
  - {size: 7kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 4m30s}]
settle: 10s
