name: slow-host-far-cloud
about: A slow host reads from a far registry, and peers take half of its link. It has to stop reading.
seed: 700422
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}}
origin: {zone: "", egress: 5Gbit/s, rtt: 70ms}
layers:
  - {size: 78MB}
  - {size: 60125kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
settle: 10s
