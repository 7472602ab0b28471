name: wide-and-thin-sites
about: Sites with unequal links pull from a strong registry in a cloud. Do the wide ones wait for the thin ones?
network: {overhead: 4.6%}
pull: {manifest: true}
host: {up: 10Gbit/s, down: 10Gbit/s}
seed_host: {up: 10Gbit/s, down: 10Gbit/s}
zones:
  - {name: hq, hosts: 4, seeds: 1, in: 1Gbit/s, out: 1Gbit/s}
  - {name: plant, hosts: 3, seeds: 1, in: 500Mbit/s, out: 100Mbit/s}
  - {name: shop, hosts: 3, seeds: 1, in: 200Mbit/s, out: 20Mbit/s}
wan: {rtt: 30ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 25ms}
layers: [{size: 49MB}, {size: 24MB}, {size: 160MB}, {size: 6MB}]
goals: {last_over_bound: 1.2, origin_copies: 1.45, complete: true}
