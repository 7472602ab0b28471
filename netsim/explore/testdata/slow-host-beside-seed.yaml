name: slow-host-beside-seed
about: The only host beside the seed has 100 Mbit/s. The far zone must take the image from the seed.
zones:
  - {name: a, hosts: 1, seeds: 1, host: {up: 100Mbit/s, down: 100Mbit/s}, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan: {rtt: 60ms}
origin: {zone: a, egress: 1Gbit/s, rtt: 1ms}
layers: [{size: 50MB, count: 3}]
