name: probe-takes-share
about: A probe takes a share of a slow host's full link. That is no gain.
seed: 700399
zones:
  - {name: a, in: 5Gbit/s, out: 5Gbit/s, hosts: 10, host: {up: 25Gbit/s, down: 25Gbit/s}, unreachable: 100%, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, seeds: 1, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 100ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 40ms}
layers:
  - {size: 29MB}
  - {size: 8408kB}
  - {size: 52392kB}
  - {size: 428kB}
  - {size: 679kB}
  - {size: 9940kB}
  - {size: 48465kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
