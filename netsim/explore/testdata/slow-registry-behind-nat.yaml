name: slow-registry-behind-nat
about: Hosts behind NAT share the link of their seed. The registry would give each of them even less.
seed: 301092
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 18, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 100%, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
origin: {zone: a, egress: 300Mbit/s, rtt: 5ms}
layers:
  - {size: 3600kB}
  - {size: 2261kB}
  - {size: 1963kB}
  - {size: 7kB}
  - {size: 36719kB}
  - {size: 7897kB}
  - {size: 82kB}
  - {size: 9144kB}
  - {size: 40697kB}
  - {size: 5967kB}
  - {size: 11kB}
pull: {parallel: 3}
settle: 10s
