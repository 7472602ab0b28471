name: slow-host-leases-all
about: A slow host has leased the whole image. Only a probe can show it that its neighbours are quicker.
seed: 757350
zones:
  - {name: a, in: 25Gbit/s, out: 25Gbit/s, hosts: 15, host: {up: 25Gbit/s, down: 25Gbit/s}}
origin: {zone: a, egress: 10Gbit/s, rtt: 1ms}
layers:
  - {size: 29MB}
  - {size: 5627kB}
  - {size: 18kB}
  - {size: 964kB}
  - {size: 18417kB}
pull: {parallel: 6}
arrivals: [{kind: uniform, over: 5s}]
classes: [{name: old, share: 20%, host: {up: 200Mbit/s, down: 200Mbit/s}}]
settle: 10s
