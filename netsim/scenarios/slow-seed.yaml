name: slow-seed
about: >
  The seed has a fifth of the link of its hosts, and would need 13 s for the image. The registry could fill every link.
  Does a host read in its place, with little of a second copy?
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 200Mbit/s, down: 200Mbit/s}
zones: [{name: a, hosts: 2, seeds: 1}]
origin: {egress: 10Gbit/s, rtt: 1ms}
layers: [{size: 30MB}, {size: 300MB}]
arrivals: [{kind: at_once, at: 8s}]
goals: {last_over_bound: 1.71, origin_copies: 1.159, complete: true}
