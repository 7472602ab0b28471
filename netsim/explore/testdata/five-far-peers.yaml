name: five-far-peers
about: Five far nodes have the image. The link of one is too narrow for the next zone.
seed: 650756
zones:
  - {name: a, in: 2Gbit/s, out: 2Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 1, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: c, in: 1Gbit/s, out: 1Gbit/s, hosts: 3, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: d, in: 500Mbit/s, out: 500Mbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 42ms}
    - {a: a, b: c, rtt: 44ms}
    - {a: a, b: d, rtt: 58ms}
    - {a: b, b: c, rtt: 56ms}
    - {a: b, b: d, rtt: 70ms}
    - {a: c, b: d, rtt: 44ms}
origin: {zone: "", egress: 25Gbit/s, rtt: 20ms}
layers:
  - {size: 73500kB}
  - {size: 120309kB}
  - {size: 132843kB}
  - {size: 937kB}
  - {size: 1kB}
  - {size: 98625kB}
  - {size: 14kB}
  - {size: 27153kB}
  - {size: 4830kB}
pull: {parallel: 3}
arrivals: [{kind: rolling, over: 15m0s}]
settle: 10s
