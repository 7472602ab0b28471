name: dead-relay
about: >
  A relay loses power, after the connections from the start of the mesh have closed. Half a minute later each host pulls
  a small image of its own. Does any pull wait for the dead relay? The goal is 0.6 s in all.
mesh: {lowered: true}
zones: [{name: a, hosts: 40}]
host: {up: 100Mbit/s, down: 100Mbit/s}
layers: [{size: 64KiB, count: 4}]
pull: {own: true}
faults: [{at: 130s, kill_relays: 1, silent: true}]
arrivals: [{kind: at_once, at: 160s}]
goals: {last_over_bound_plus: 0.58s, origin_copies: 1.000, complete: true}
