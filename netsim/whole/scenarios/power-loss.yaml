name: power-loss
about: >
  Half of the hosts pull a tag. Then a tenth of all hosts lose power, and a second later the others pull. Do they get the
  image from the hosts that are left?
mesh: {lowered: true}
zones: [{name: a, hosts: 40}]
host: {up: 100Mbit/s, down: 100Mbit/s}
layers: [{size: 2MiB}, {size: 300KiB}, {size: 64KiB}]
arrivals:
  - {kind: uniform, share: 50%, over: 500ms}
  - {kind: uniform, at: 6s, over: 500ms}
faults: [{at: 5s, kill: 10%, silent: true}]
goals: {origin_copies: 1.000, complete: true}
