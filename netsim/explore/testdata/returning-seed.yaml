name: returning-seed
about: A seed has left the image to another zone. When its own zone pulls too, it has to share the reading.
seed: 603157
zones:
  - {name: a, in: 2Gbit/s, out: 2Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 500Mbit/s, out: 500Mbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 10Gbit/s, out: 10Gbit/s, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 36ms}
    - {a: a, b: c, rtt: 90ms}
    - {a: a, b: d, rtt: 81ms}
    - {a: b, b: c, rtt: 96ms}
    - {a: b, b: d, rtt: 83ms}
    - {a: c, b: d, rtt: 71ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 40ms, per_connection: 800Mbit/s}
layers:
  - {size: 78MB}
  - {size: 17kB}
  - {size: 6741kB}
  - {size: 33161kB}
  - {size: 179MB}
  - {size: 19kB}
  - {size: 2567kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 3s}]
settle: 10s
