name: rivals-10
about: >
  Ten hosts with links of 1 Gbit/s pull an image of 128 MiB at once, from a registry behind a link of 100 Mbit/s. An
  eleventh pulls it later. The caching proxy runs on the first host. This is rivals-rollout for a small machine.
host: {up: 1Gbit/s, down: 1Gbit/s}
network: {overhead: 4.6%}
origin: {zone: "", egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 11, rtt: 100us}
layers: [{size: 16MiB, count: 8}]
