name: busy-seeds
about: Busy seeds tell their distances late. Those of zones that want nothing must not read meanwhile.
seed: 701722
zones:
  - {name: a, in: 2Gbit/s, out: 2Gbit/s, seeds: 2, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 5Gbit/s, out: 5Gbit/s, hosts: 2, host: {up: 25Gbit/s, down: 25Gbit/s}, seeds: 2, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: c, in: 25Gbit/s, out: 25Gbit/s, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 71ms}
    - {a: a, b: c, rtt: 72ms}
    - {a: b, b: c, rtt: 53ms}
origin: {zone: "", egress: 1Gbit/s, rtt: 20ms}
layers:
  - {size: 29MB}
  - {size: 5204kB}
  - {size: 29118kB}
  - {size: 3256kB}
  - {size: 53831kB}
  - {size: 9kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 1s}]
processors: {wait: 100ms, turn: 100ms}
settle: 10s
