name: rivals-rollout
about: >
  Ten hosts with links of 1 Gbit/s pull an image of 1 GiB at once, from a registry behind a link of 200 Mbit/s. An
  eleventh pulls it later. How long does that take with meshd, Spegel, a caching proxy and no mirror?
host: {up: 1Gbit/s, down: 1Gbit/s}
network: {overhead: 4.6%}
origin: {zone: "", egress: 200Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 11, rtt: 100us}
layers: [{size: 128MiB, count: 8}]
