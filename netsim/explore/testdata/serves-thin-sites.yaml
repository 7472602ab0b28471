name: serves-thin-sites
about: A host is sending to thin sites when another one of its own zone wants the image.
zones:
  - {name: hq, hosts: 3}
  - {name: site, count: 3, hosts: 3, in: 20Mbit/s, out: 20Mbit/s}
wan: {rtt: 80ms}
origin: {zone: hq, egress: 10Gbit/s, rtt: 2ms}
layers: [{size: 12MB, count: 3}]
arrivals: [{kind: uniform, over: 6s}]
