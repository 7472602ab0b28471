name: sites-50
about: >
  50 sites of two hosts pull 40 MB at once. Each site receives 100 Mbit/s and sends 20. The head office has the
  registry, two seeds and a link of 1 Gbit/s, so the sites have to help each other.
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 10Gbit/s, down: 10Gbit/s}
zones:
  - {name: hq, hosts: 4, seeds: 2, in: 1Gbit/s, out: 1Gbit/s}
  - {name: site, count: 50, hosts: 2, in: 100Mbit/s, out: 20Mbit/s}
wan: {rtt: 30ms}
origin: {zone: hq, egress: 10Gbit/s, rtt: 1ms}
layers: [{size: 29MB}, {size: 11MB}]
goals: {last_over_bound: 1.74, origin_copies: 1.660, complete: true}
