name: weak-second-source
about: A zone that has proved to send little must not replace the one that has the whole image.
seed: 783991
zones:
  - {name: a, in: 5Gbit/s, out: 5Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 5Gbit/s, out: 5Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 500Mbit/s, out: 500Mbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: d, in: 1Gbit/s, out: 1Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: e, in: 1Gbit/s, out: 1Gbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 64ms}
    - {a: a, b: c, rtt: 46ms}
    - {a: a, b: d, rtt: 61ms}
    - {a: a, b: e, rtt: 72ms}
    - {a: b, b: c, rtt: 66ms}
    - {a: b, b: d, rtt: 33ms}
    - {a: b, b: e, rtt: 106ms}
    - {a: c, b: d, rtt: 65ms}
    - {a: c, b: e, rtt: 72ms}
    - {a: d, b: e, rtt: 103ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 20ms}
layers:
  - {size: 39MB}
  - {size: 26327kB}
  - {size: 8kB}
  - {size: 264kB}
  - {size: 5417kB}
  - {size: 9kB}
  - {size: 4kB}
  - {size: 45243kB}
  - {size: 5829kB}
pull: {parallel: 6, manifest: true}
classes: [{name: old, share: 20%, host: {up: 200Mbit/s, down: 200Mbit/s}}]
settle: 10s
