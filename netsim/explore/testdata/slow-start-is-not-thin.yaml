name: slow-start-is-not-thin
about: All zones are wide and far from the registry. At first they send little.
seed: 714793
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 3, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 2Gbit/s, out: 2Gbit/s, hosts: 5, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: c, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 51ms}
    - {a: a, b: c, rtt: 45ms}
    - {a: b, b: c, rtt: 66ms}
origin: {zone: "", egress: 1Gbit/s, rtt: 120ms}
layers:
  - {size: 49MB}
  - {size: 8237kB}
  - {size: 8425kB}
  - {size: 26207kB}
pull: {parallel: 6}
settle: 10s
