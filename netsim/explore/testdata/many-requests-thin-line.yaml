name: many-requests-thin-line
about: A site reads many layers at a time. Their pieces end together, but its line must not seem wide.
seed: 754785
zones:
  - {name: a, in: 2Gbit/s, out: 2Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 200Mbit/s, out: 200Mbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 200Mbit/s, out: 200Mbit/s, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 83ms}
    - {a: a, b: c, rtt: 99ms}
    - {a: b, b: c, rtt: 56ms}
origin: {zone: "", egress: 25Gbit/s, rtt: 10ms}
layers:
  - {size: 49MB}
  - {size: 20kB}
  - {size: 899kB}
  - {size: 21839kB}
  - {size: 7860kB}
  - {size: 8789kB}
  - {size: 148kB}
  - {size: 4kB}
  - {size: 253kB}
  - {size: 502kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 2s}]
settle: 10s
