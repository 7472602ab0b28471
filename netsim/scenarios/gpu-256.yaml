name: gpu-256
about: >
  256 GPU hosts with 25 Gbit/s load a model of 17.2 GB in two shards. The registry sends 5 Gbit/s, and 1 Gbit/s on
  each connection, as an object store does.
host: {up: 25Gbit/s, down: 25Gbit/s}
seed_host: {up: 25Gbit/s, down: 25Gbit/s}
zones: [{name: a, hosts: 256, seeds: 2, rtt: 100us}]
origin: {zone: "", egress: 5Gbit/s, per_connection: 1Gbit/s, rtt: 10ms}
wan: {in: 100Gbit/s, out: 100Gbit/s}
layers: [{size: 8.6GB, count: 2}]
goals: {last_over_bound: 1.04, origin_copies: 1.000, complete: true}
