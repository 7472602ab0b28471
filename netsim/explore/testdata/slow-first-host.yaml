name: slow-first-host
about: Only a slow host has the image, and it says that the registry is slow too.
seed: 300842
zones:
  - {name: a, in: 5Gbit/s, out: 5Gbit/s, hosts: 14, host: {up: 1Gbit/s, down: 1Gbit/s}}
origin: {zone: a, egress: 25Gbit/s, rtt: 1ms}
layers:
  - {size: 3600kB}
  - {size: 359kB}
  - {size: 13kB}
  - {size: 8kB}
  - {size: 2kB}
  - {size: 4583kB}
  - {size: 14kB}
  - {size: 28736kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 7m0s}]
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
