name: two-images
about: >
  Two versions of an image share their base. The second goes to one site first, and later to all. Does only what a site
  lacks cross its link?
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
zones:
  - {name: hq, hosts: 6, seeds: 1}
  - {name: east, hosts: 4, in: 200Mbit/s, out: 200Mbit/s}
  - {name: west, hosts: 4, in: 100Mbit/s, out: 100Mbit/s}
layers: [{name: base, size: 80MB}, {name: v6, size: 40MB}, {name: v7, size: 40MB}]
images:
  - {name: "app:v6", layers: [base, v6]}
  - {name: "app:v7", layers: [base, v7]}
rollouts:
  - {image: "app:v6"}
  - {image: "app:v7", at: 2h, zones: [east]}
  - {image: "app:v7", at: 3h, over: 10s}
