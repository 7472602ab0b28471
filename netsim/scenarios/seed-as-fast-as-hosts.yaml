name: seed-as-fast-as-hosts
about: >
  The seed has the same link as its hosts, and fills it by reading the registry. So it has the time to send each piece
  only once. Do the hosts get the other copies from each other?
host: {up: 300Mbit/s, down: 300Mbit/s}
seed_host: {up: 300Mbit/s, down: 300Mbit/s}
zones: [{name: a, hosts: 4, seeds: 1}]
origin: {egress: 10Gbit/s, rtt: 1ms}
layers: [{size: 30MB, count: 10}]
pull: {parallel: 6}
arrivals: [{kind: at_once, at: 8s}]
goals: {last_over_bound: 1.17, origin_copies: 1.008, complete: true}
