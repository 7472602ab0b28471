name: early-detour
about: Two hosts of a site reach each other only through the head office. The neighbour answers first, but is the worse source.
zones:
  - {name: hq, hosts: 1}
  - {name: site, hosts: 2, unreachable: 100%}
wan: {rtt: 49ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 120ms}
layers: [{size: 9MB}]
arrivals: [{kind: rolling, over: 4s}]
