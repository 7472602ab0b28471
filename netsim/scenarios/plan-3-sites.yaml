name: plan-3-sites
about: >
  A head office with the registry, and two sites behind links of 12 and 8 Mbit/s. With meshd sim lab --plan: does a plan
  from the running mesh predict the next rollout?
host: {up: 40Mbit/s, down: 40Mbit/s}
seed_host: {up: 40Mbit/s, down: 40Mbit/s}
network: {overhead: 4.6%}
wan: {rtt: 30ms}
origin: {egress: 100Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 2, seeds: 1, rtt: 100us, in: 40Mbit/s, out: 40Mbit/s}
  - {name: b, hosts: 3, rtt: 100us, in: 12Mbit/s, out: 12Mbit/s}
  - {name: c, hosts: 3, rtt: 100us, in: 8Mbit/s, out: 8Mbit/s}
layers: [{size: 24MB, count: 2}]
