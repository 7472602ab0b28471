name: long-pull-behind-nat
about: Three hosts behind NAT share the link of a seed. They must not wait until it has read all before they turn to a quick registry.
seed: 771930
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 100%, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
origin: {zone: a, egress: 25Gbit/s, rtt: 2ms}
layers:
  - {size: 29MB}
  - {size: 605MB}
pull: {parallel: 3}
settle: 10s
