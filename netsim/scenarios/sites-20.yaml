name: sites-20
about: >
  20 sites of two hosts pull 40 MB at once. Each site receives 100 Mbit/s and sends 20. The head office has the
  registry, two seeds and a link of 400 Mbit/s, so the sites have to help each other.
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 10Gbit/s, down: 10Gbit/s}
zones:
  - {name: hq, hosts: 4, seeds: 2, in: 400Mbit/s, out: 400Mbit/s}
  - {name: site, count: 20, hosts: 2, in: 100Mbit/s, out: 20Mbit/s}
wan: {rtt: 30ms}
origin: {zone: hq, egress: 10Gbit/s, rtt: 1ms}
layers: [{size: 29MB}, {size: 11MB}]
goals: {last_over_bound: 1.57, origin_copies: 1.267, complete: true}
