name: starved-layer
about: A thin link has room for one piece at a time. No layer may wait so long that its host turns to the registry.
zones:
  - {name: hq, seeds: 1}
  - {name: site, hosts: 3, unreachable: 100%, in: 50Mbit/s, out: 50Mbit/s}
wan: {rtt: 47ms}
origin: {egress: 1Gbit/s, rtt: 1ms}
layers: [{size: 20MB, count: 3}]
