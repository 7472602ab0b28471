name: filled-reader
about: Pieces from its neighbour fill the link of a reader, which has 500 Mbit/s. The neighbour needs its stripes.
seed: 151501
zones:
  - {name: a, hosts: 2, in: 1Gbit/s, out: 1Gbit/s, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, hosts: 2, in: 5Gbit/s, out: 5Gbit/s, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, hosts: 3, in: 2Gbit/s, out: 2Gbit/s, host: {up: 2500Mbit/s, down: 2500Mbit/s}}
wan: {rtt: 70ms}
origin: {zone: a, egress: 10Gbit/s, rtt: 1ms}
layers: [{size: 78MB}, {size: 288MB}]
classes: [{name: old, share: 20%, host: {up: 500Mbit/s, down: 500Mbit/s}}]
