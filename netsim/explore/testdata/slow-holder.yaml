name: slow-holder
about: The only host of a zone that has the image is behind a slow link, and has had it for minutes.
seed: 722
zones:
  - {name: a, hosts: 1, seeds: 2, in: 10Gbit/s, out: 10Gbit/s}
  - {name: b, hosts: 2, host: {up: 10Gbit/s, down: 10Gbit/s}, in: 1Gbit/s, out: 1Gbit/s}
wan: {rtt: 110ms}
origin: {zone: "", egress: 5Gbit/s, rtt: 5ms, per_connection: 400Mbit/s}
layers: [{size: 55MB, count: 3}]
arrivals: [{kind: rolling, over: 4m30s}]
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
