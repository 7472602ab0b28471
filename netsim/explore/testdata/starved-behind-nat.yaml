name: starved-behind-nat
about: Hosts behind NAT share the link of their seed, and the registry is much quicker. They have to see that early.
seed: 602166
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 100%, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
origin: {zone: a, egress: 5Gbit/s, rtt: 1ms}
layers:
  - {size: 78MB}
  - {size: 32764kB}
  - {size: 966kB}
  - {size: 799kB}
  - {size: 13kB}
  - {size: 853kB}
  - {size: 949kB}
  - {size: 9308kB}
  - {size: 3137kB}
  - {size: 3kB}
  - {size: 703kB}
pull: {parallel: 3}
settle: 10s
