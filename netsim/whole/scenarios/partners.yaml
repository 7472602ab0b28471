name: partners
about: >
  A hundred hosts pull five blobs: a manifest, a config and three layers. With how many peers does the median host talk?
zones: [{name: a, hosts: 100}]
host: {up: 100Mbit/s, down: 100Mbit/s}
layers: [{size: 2MiB}, {size: 300KiB}, {size: 64KiB}]
arrivals: [{kind: uniform, over: 500ms}]
goals: {partners: 45, origin_copies: 1.000, complete: true}
