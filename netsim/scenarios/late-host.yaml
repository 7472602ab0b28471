name: late-host
about: >
  The second host comes 150 s after the first. Do the nodes still offer what is on their disks?
zones:
  - {name: a, hosts: 1, seeds: 1}
  - {name: b, hosts: 1}
layers: [{size: 30MB}]
arrivals: [{kind: rolling, over: 300s}]
goals: {origin_copies: 1.000, complete: true}
