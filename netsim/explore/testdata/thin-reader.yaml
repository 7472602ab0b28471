name: thin-reader
about: A site behind a thin line has begun to read the registry when the head office wants the image too.
zones:
  - {name: site, hosts: 1, in: 50Mbit/s, out: 50Mbit/s}
  - {name: hq, hosts: 1, in: 1Gbit/s, out: 1Gbit/s}
wan: {rtt: 46ms}
origin: {zone: "", egress: 2Gbit/s, rtt: 10ms}
layers: [{size: 30MB, count: 2}]
arrivals: [{kind: rolling, over: 2s}]
