name: rivals-links
about: >
  Six hosts with links of 5 Mbit/s pull an image of 8 MiB at once, and a seventh later. The links are so slow that two
  cores keep up with all hosts. The caching proxy has a server of its own with 20 Mbit/s, four times a host's link, and
  meshd's seed gets the same server. Which system is fastest when the links are the limit?
host: {up: 5Mbit/s, down: 5Mbit/s}
seed_host: {up: 20Mbit/s, down: 20Mbit/s}
network: {overhead: 4.6%}
origin: {zone: "", egress: 10Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 7, seeds: 1, rtt: 100us}
layers: [{size: 2MiB, count: 4}]
