name: many-shards
about: >
  A host downloads 32 shards of a model at once, from one holder or from three. That is more shards than it may have
  requests at them. Does every shard get bytes all the time?
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
zones: [{name: a, hosts: 1, seeds: 1}]
warm: [{seeds: true, part: 100%}]
layers: [{size: 100MB, count: 32}]
pull: {parallel: 32, shards: true}
sweep: [{field: "zones[0].seeds", values: [1, 3]}]
goals: {last_over_bound: 1.03, longest_wait: 0.27s, origin_copies: 0.008, complete: true}
