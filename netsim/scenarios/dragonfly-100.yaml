name: dragonfly-100
about: >
  Dragonfly's published test, with 100 hosts. Hosts of 200 Mbit/s fetch 200 MB at once, with two supernodes and two
  file servers of 2 Gbit/s each. The documentation of Dragonfly 1 (github.com/dragonflyoss/Dragonfly) reports about 12
  s on average, for any number of hosts.
host: {up: 200Mbit/s, down: 200Mbit/s}
seed_host: {up: 2Gbit/s, down: 2Gbit/s}
zones: [{name: a, hosts: 100, seeds: 2}]
origin: {egress: 4Gbit/s, rtt: 1ms}
network: {overhead: 4.6%}
layers: [{size: 200MB}]
goals: {last_over_bound: 1.15, origin_copies: 1.01, complete: true}
