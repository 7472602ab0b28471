name: full-line
about: Imports fill the link of a site, whose hosts cannot reach each other. The registry would only take a share of it.
zones:
  - {name: hq, hosts: 1, seeds: 1, in: 10Gbit/s, out: 10Gbit/s}
  - {name: site, hosts: 3, unreachable: 100%, in: 100Mbit/s, out: 100Mbit/s}
  - {name: other, hosts: 2, in: 100Mbit/s, out: 20Mbit/s}
wan: {rtt: 41ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 10ms}
layers: [{size: 30MB, count: 2}]
