name: distant-cloud
about: The round trip to the cloud limits each connection. No zone is thin for that.
seed: 301051
zones:
  - {name: a, in: 500Mbit/s, out: 500Mbit/s, hosts: 5, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 500Mbit/s, out: 500Mbit/s, hosts: 7, host: {up: 25Gbit/s, down: 25Gbit/s}, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 70ms}
origin: {zone: "", egress: 2Gbit/s, rtt: 120ms, per_connection: 800Mbit/s}
layers:
  - {size: 49MB}
  - {size: 419kB}
  - {size: 606kB}
  - {size: 4811kB}
  - {size: 27656kB}
  - {size: 10kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 1s}]
settle: 10s
