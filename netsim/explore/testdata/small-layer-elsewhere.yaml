name: small-layer-elsewhere
about: Another zone has a small layer. That says nothing about the rest of the image.
seed: 706225
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 2, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: c, in: 500Mbit/s, out: 500Mbit/s, hosts: 7, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 64ms}
    - {a: a, b: c, rtt: 83ms}
    - {a: b, b: c, rtt: 81ms}
origin: {zone: "", egress: 2Gbit/s, rtt: 10ms}
layers:
  - {size: 49MB}
  - {size: 14kB}
  - {size: 987kB}
  - {size: 683kB}
  - {size: 2976kB}
  - {size: 11kB}
  - {size: 788kB}
pull: {parallel: 3}
settle: 10s
