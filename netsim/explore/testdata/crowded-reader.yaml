name: crowded-reader
about: The links of two readers become slow, and pieces from peers fill them. Others have to read their stripes.
seed: 70565
zones:
  - {name: a, in: 25Gbit/s, out: 25Gbit/s, hosts: 6, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 5Gbit/s, out: 5Gbit/s, hosts: 6, host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 61ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 120ms, per_connection: 400Mbit/s}
layers:
  - {size: 29MB}
  - {size: 4761kB}
  - {size: 50348kB}
  - {size: 42560kB}
  - {size: 327kB}
  - {size: 576kB}
  - {size: 392kB}
  - {size: 67MB}
  - {size: 366kB}
  - {size: 606kB}
pull: {parallel: 6, retry: 1s}
faults: [{at: 1.483s, slow: 30%, factor: 0.1, for: 10s}]
settle: 10s
