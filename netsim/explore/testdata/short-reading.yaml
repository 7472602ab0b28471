name: short-reading
about: A quick host reads its part in a moment. The slow one has to hear of that, and stand back.
seed: 302036
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}}
origin: {zone: a, egress: 10Gbit/s, rtt: 1ms}
layers:
  - {size: 3600kB}
  - {size: 167625kB}
pull: {parallel: 3}
arrivals: [{kind: rolling, over: 8s}]
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
earlier_pulls: 1
settle: 10s
