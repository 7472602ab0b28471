name: seed-spared-in-vain
about: Hosts are behind NAT in several zones. Asking far hosts instead of their seed spares no link.
seed: 775129
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 50%, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}, unreachable: 100%, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 25Gbit/s, out: 25Gbit/s, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 81ms}
    - {a: a, b: c, rtt: 54ms}
    - {a: b, b: c, rtt: 95ms}
origin: {zone: "", egress: 300Mbit/s, rtt: 40ms}
layers:
  - {size: 29MB}
  - {size: 266kB}
  - {size: 311kB}
  - {size: 423kB}
  - {size: 207kB}
  - {size: 13kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 200Mbit/s, down: 200Mbit/s}}]
settle: 10s
