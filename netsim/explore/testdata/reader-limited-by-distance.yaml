name: reader-limited-by-distance
about: A reader is slow only because the registry is far. Stopping it would waste what is on the wire.
seed: 783884
zones:
  - {name: a, in: 2Gbit/s, out: 2Gbit/s, hosts: 3, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 2Gbit/s, out: 2Gbit/s, hosts: 2, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: c, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: d, in: 500Mbit/s, out: 500Mbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 65ms}
    - {a: a, b: c, rtt: 47ms}
    - {a: a, b: d, rtt: 78ms}
    - {a: b, b: c, rtt: 74ms}
    - {a: b, b: d, rtt: 43ms}
    - {a: c, b: d, rtt: 87ms}
origin: {zone: "", egress: 1Gbit/s, rtt: 120ms, per_connection: 400Mbit/s}
layers:
  - {size: 3600kB}
  - {size: 170125kB}
pull: {parallel: 3, manifest: true}
arrivals: [{kind: uniform, over: 22s}]
classes: [{name: old, share: 20%, host: {up: 500Mbit/s, down: 500Mbit/s}}]
settle: 10s
