name: rivals-8
about: >
  Eight hosts of a site pull an image of four layers from a registry behind a link of 20 Mbit/s. What do meshd,
  Spegel, a caching proxy and no mirror make of it?
host: {up: 50Mbit/s, down: 50Mbit/s}
network: {overhead: 4.6%}
origin: {zone: "", egress: 20Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 8, rtt: 100us}
layers: [{size: 4MiB, count: 4}]
