name: thin-uplink
about: A site that sends at 4 Mbit/s has some of the pieces when another site begins to pull.
zones:
  - {name: hq, seeds: 1}
  - {name: thin, hosts: 2, in: 20Mbit/s, out: 4Mbit/s}
  - {name: site, hosts: 2, in: 200Mbit/s, out: 200Mbit/s}
wan: {rtt: 50ms}
origin: {zone: hq, egress: 1Gbit/s, rtt: 1ms}
layers: [{size: 24MB}, {size: 6MB}]
arrivals: [{kind: rolling, over: 6s}]
