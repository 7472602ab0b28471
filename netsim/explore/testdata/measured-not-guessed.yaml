name: measured-not-guessed
about: The registry is near, so one more probe is better than a guess of its speed.
seed: 705446
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}}
  - {name: b, in: 5Gbit/s, out: 5Gbit/s, hosts: 5, host: {up: 25Gbit/s, down: 25Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 106ms}
origin: {zone: a, egress: 1Gbit/s, rtt: 2ms}
layers:
  - {size: 29MB}
  - {size: 272250kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 45s}]
settle: 10s
