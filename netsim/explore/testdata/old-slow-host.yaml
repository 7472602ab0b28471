name: old-slow-host
about: A slow host has heard how fast others read. It must not read for its zone.
seed: 301418
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 500Mbit/s, out: 500Mbit/s, hosts: 4, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: c, in: 25Gbit/s, out: 25Gbit/s, hosts: 4, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 51ms}
    - {a: a, b: c, rtt: 38ms}
    - {a: b, b: c, rtt: 57ms}
origin: {zone: a, egress: 1Gbit/s, rtt: 2ms}
layers:
  - {size: 29MB}
  - {size: 106875kB}
pull: {parallel: 3}
arrivals: [{kind: rolling, over: 1m0s}]
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
earlier_pulls: 1
settle: 10s
