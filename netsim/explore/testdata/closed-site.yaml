name: closed-site
about: The hosts of a site cannot connect to each other. What they exchange would leave the site and come back.
zones:
  - {name: hq, hosts: 2, seeds: 1}
  - {name: site, hosts: 2, in: 100Mbit/s, out: 100Mbit/s, unreachable: 100%}
wan: {rtt: 56ms}
origin: {zone: hq, egress: 10Gbit/s, rtt: 5ms}
layers: [{size: 30MB, count: 2}]
