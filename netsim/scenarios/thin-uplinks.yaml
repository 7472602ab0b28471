name: thin-uplinks
about: Hosts on links of 80 Mbit/s down and 5 up pull at once. The registry would give each of them the whole link.
host: {up: 5Mbit/s, down: 80Mbit/s}
origin: {egress: 4Gbit/s}
zones: [{name: a, hosts: 6}]
layers: [{size: 50MiB}]
goals: {last_over_bound: 1.84, complete: true}
