name: slow-starter
about: The first host has a slow link and claims all stripes. It has to share them when a fast one comes.
seed: 1
zones:
  - {name: a, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}}
origin: {zone: a, egress: 2Gbit/s, rtt: 5ms}
layers:
  - {size: 29MB}
  - {size: 99MB}
pull: {parallel: 3}
arrivals: [{kind: rolling, over: 4s}]
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
