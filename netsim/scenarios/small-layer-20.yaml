name: small-layer-20
about: >
  Twenty hosts want a small layer. Their links and the registry have 10 Mbit/s each. A chain of
  plain proxies ends at 1.07 times the bound.
host: {up: 10Mbit/s, down: 10Mbit/s}
seed_host: {up: 10Mbit/s, down: 10Mbit/s}
network: {overhead: 4.6%}
origin: {egress: 10Mbit/s, rtt: 20ms}
zones:
  - {name: a, hosts: 20, rtt: 100us}
layers: [{size: 16MiB}]
goals: {last_over_bound: 1.37, origin_copies: 1.036, complete: true}
