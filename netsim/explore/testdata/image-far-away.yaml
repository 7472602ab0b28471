name: image-far-away
about: A far zone has read the image. The first host beside the registry sees at once that this zone is too narrow.
zones:
  - {name: b, hosts: 1, in: 1Gbit/s, out: 1Gbit/s}
  - {name: a, hosts: 1}
host: {up: 10Gbit/s, down: 10Gbit/s}
wan: {rtt: 80ms}
origin: {zone: a, egress: 10Gbit/s, rtt: 1ms}
layers: [{size: 70MB, count: 4}]
arrivals: [{kind: rolling, over: 1m}]
