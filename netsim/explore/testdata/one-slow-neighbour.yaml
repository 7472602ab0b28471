name: one-slow-neighbour
about: One slow neighbour has the whole image. Nothing crosses a border, so the next host must not allow time for that.
seed: 800600
zones:
  - {name: a, in: 25Gbit/s, out: 25Gbit/s, hosts: 2, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: c, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: d, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 57ms}
    - {a: a, b: c, rtt: 58ms}
    - {a: a, b: d, rtt: 41ms}
    - {a: b, b: c, rtt: 85ms}
    - {a: b, b: d, rtt: 68ms}
    - {a: c, b: d, rtt: 47ms}
origin: {zone: "", egress: 5Gbit/s, rtt: 10ms}
layers:
  - {size: 78MB}
  - {size: 143750kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 1m20s}]
classes: [{name: old, share: 20%, host: {up: 500Mbit/s, down: 500Mbit/s}}]
settle: 10s
