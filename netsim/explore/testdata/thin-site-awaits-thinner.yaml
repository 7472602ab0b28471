name: thin-site-awaits-thinner
about: A thin site waits for a thinner one. It has to leave the rest of the image to the head office.
seed: 756879
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 7, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 1, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 100Mbit/s, out: 100Mbit/s, hosts: 7, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 200Mbit/s, out: 200Mbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 86ms}
    - {a: a, b: c, rtt: 81ms}
    - {a: b, b: c, rtt: 75ms}
origin: {zone: "", egress: 25Gbit/s, rtt: 40ms, per_connection: 800Mbit/s}
layers:
  - {size: 49MB}
  - {size: 630kB}
  - {size: 13549kB}
  - {size: 10kB}
  - {size: 15kB}
  - {size: 24296kB}
  - {size: 8076kB}
pull: {parallel: 6}
settle: 10s
