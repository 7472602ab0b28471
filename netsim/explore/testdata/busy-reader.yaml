name: busy-reader
about: A seed waits for its processors while another reads fast. Its link is not thin, so it stops no request.
seed: 154468
zones: [{name: a, hosts: 11, seeds: 2}]
host: {up: 10Gbit/s, down: 10Gbit/s}
seed_host: {up: 10Gbit/s, down: 10Gbit/s}
origin: {zone: a, egress: 2Gbit/s, rtt: 2ms}
layers:
  - {size: 49MB}
  - {size: 143MB}
  - {size: 8579kB}
  - {size: 2kB}
  - {size: 4950kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 1s}]
processors: {wait: 300ms, turn: 100ms}
