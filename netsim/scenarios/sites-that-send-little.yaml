name: sites-that-send-little
about: >
  Two of three sites send a tenth of what they receive. The registry is strong, and in a cloud. Does any site wait
  for their uplinks?
network: {overhead: 4.6%}
pull: {manifest: true}
host: {up: 10Gbit/s, down: 10Gbit/s}
seed_host: {up: 10Gbit/s, down: 10Gbit/s}
zones:
  - {name: hq, hosts: 3, seeds: 1, in: 500Mbit/s, out: 500Mbit/s}
  - {name: site, count: 2, hosts: 3, seeds: 1, in: 500Mbit/s, out: 50Mbit/s}
wan: {rtt: 15ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 15ms}
layers: [{size: 1100MB}]
goals: {last_over_bound: 1.22, origin_copies: 1.92, complete: true}
