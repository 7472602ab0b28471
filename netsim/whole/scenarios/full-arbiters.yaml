name: full-arbiters
about: >
  A rollout in which each host turns connections away once it has 16. Do hosts take a full arbiter for dead, so that the
  registry sends several copies? The hosts pull after the connections from the start of the mesh have closed.
mesh: {lowered: true}
zones: [{name: a, hosts: 40}]
host: {up: 100Mbit/s, down: 100Mbit/s, connections: 16}
layers: [{size: 2MiB}, {size: 300KiB}, {size: 64KiB}]
arrivals: [{kind: uniform, at: 130s, over: 500ms}]
goals: {origin_copies: 1.1, complete: true}
