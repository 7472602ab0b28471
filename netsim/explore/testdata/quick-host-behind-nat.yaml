name: quick-host-behind-nat
about: The reader beside the registry is slow, and its quick neighbour is behind NAT.
seed: 752605
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 2500Mbit/s, down: 2500Mbit/s}, unreachable: 30%}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 6, host: {up: 2500Mbit/s, down: 2500Mbit/s}, unreachable: 30%}
  - {name: c, in: 10Gbit/s, out: 10Gbit/s, hosts: 6, host: {up: 2500Mbit/s, down: 2500Mbit/s}, unreachable: 100%}
  - {name: d, in: 25Gbit/s, out: 25Gbit/s, hosts: 1, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 108ms}
    - {a: a, b: c, rtt: 65ms}
    - {a: a, b: d, rtt: 126ms}
    - {a: b, b: c, rtt: 73ms}
    - {a: b, b: d, rtt: 48ms}
    - {a: c, b: d, rtt: 91ms}
origin: {zone: a, egress: 2Gbit/s, rtt: 2ms}
layers:
  - {size: 3600kB}
  - {size: 18kB}
  - {size: 59302kB}
  - {size: 26737kB}
  - {size: 81kB}
  - {size: 254kB}
  - {size: 1kB}
  - {size: 6881kB}
  - {size: 33224kB}
  - {size: 6740kB}
  - {size: 1kB}
  - {size: 20kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 200Mbit/s, down: 200Mbit/s}}]
settle: 10s
