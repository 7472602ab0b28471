name: equal-shares-behind-nat
about: Four hosts behind NAT share a quick seed. If one takes half of its link, others fall behind and read the registry.
seed: 810325
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}, unreachable: 100%, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 6, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 30%, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 1Gbit/s, out: 1Gbit/s, hosts: 3, host: {up: 10Gbit/s, down: 10Gbit/s}, unreachable: 30%, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 51ms}
    - {a: a, b: c, rtt: 85ms}
    - {a: b, b: c, rtt: 106ms}
origin: {zone: a, egress: 10Gbit/s, rtt: 5ms}
layers:
  - {size: 245MB}
  - {size: 11915kB}
  - {size: 20kB}
  - {size: 33180kB}
  - {size: 45700kB}
  - {size: 60kB}
  - {size: 294250kB}
  - {size: 70kB}
pull: {parallel: 3}
settle: 10s
