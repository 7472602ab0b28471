name: one-big-many-small
about: >
  The same with an image of one big layer and forty small ones. What peers send of the big layer must not cut the rest
  into many requests to the registry.
host: {up: 10MB/s, down: 100MB/s}
origin: {egress: 200MB/s}
zones: [{name: a, hosts: 3}]
arrivals: [{kind: rolling, over: 40s}]
layers: [{size: 800MB}, {size: 3MB, count: 40}]
pull: {parallel: 6}
goals: {last_over_bound: 1.28, complete: true}
