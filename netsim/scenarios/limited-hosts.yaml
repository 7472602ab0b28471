name: limited-hosts
about: >
  Four hosts want an image one after the other, and each sends at most 6 MB/s (--upload-limit). The registry would give
  them 100 MB/s, so the image must come nearly as soon as without the mesh.
host: {up: 6MB/s, down: 100MB/s}
origin: {egress: 100MB/s}
zones: [{name: a, hosts: 4}]
arrivals: [{kind: rolling, over: 60s}]
layers: [{size: 300MB}, {size: 100MB, count: 2}]
goals: {last_over_bound: 1.48, complete: true}
