name: idle-quick-path
about: A site with a thin uplink has most pieces too. Another site must not wait for it while the path from the head office idles.
seed: 773799
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 6, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 100Mbit/s, out: 100Mbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 200Mbit/s, out: 40Mbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 50Mbit/s, out: 50Mbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 117ms}
    - {a: a, b: c, rtt: 71ms}
    - {a: a, b: d, rtt: 107ms}
    - {a: b, b: c, rtt: 92ms}
    - {a: b, b: d, rtt: 40ms}
    - {a: c, b: d, rtt: 82ms}
origin: {zone: a, egress: 5Gbit/s, rtt: 2ms}
layers:
  - {size: 29MB}
  - {size: 26662kB}
  - {size: 34750kB}
pull: {parallel: 3, manifest: true}
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
