name: three-data-centres
about: >
  The registry is in the first of three data centres. Do the two others import different pieces, and give them to each
  other? If both take all from the first, they need twice the bound.
network: {overhead: 4.6%}
host: {up: 10Gbit/s, down: 10Gbit/s}
seed_host: {up: 10Gbit/s, down: 10Gbit/s}
zones: [{name: dc, count: 3, hosts: 4, seeds: 1}]
wan: {rtt: 20ms, in: 200Mbit/s, out: 200Mbit/s}
origin: {zone: dc1, egress: 10Gbit/s, rtt: 2ms}
layers: [{size: 29MB}, {size: 90MB}, {size: 24MB}]
pull: {manifest: true}
goals: {last_over_bound: 1.25, origin_copies: 1.05, complete: true}
