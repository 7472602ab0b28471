name: narrow-source
about: The zone that has the image has a narrow line, and the cloud is near.
seed: 300494
zones:
  - {name: a, in: 500Mbit/s, out: 500Mbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 2, seed_host: {up: 25Gbit/s, down: 25Gbit/s}}
  - {name: b, in: 25Gbit/s, out: 25Gbit/s, hosts: 6, host: {up: 10Gbit/s, down: 10Gbit/s}, seeds: 2, seed_host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 55ms}
origin: {zone: "", egress: 25Gbit/s, rtt: 20ms}
layers:
  - {size: 78MB}
  - {size: 126875kB}
pull: {parallel: 3}
arrivals: [{kind: rolling, over: 22s}]
settle: 10s
