name: behind-nat
about: >
  Half of twelve hosts cannot be dialled. Bytes between two of them pass a third. How much later are the hosts, and does
  the registry still send each byte once?
host: {up: 1Gbit/s, down: 1Gbit/s}
seed_host: {up: 1Gbit/s, down: 1Gbit/s}
zones: [{name: a, hosts: 12, seeds: 1, unreachable: 50%}]
origin: {egress: 1Gbit/s}
layers: [{size: 128MB, count: 2}]
goals: {last_over_bound: 1.60, origin_copies: 1.000, complete: true}
