name: slow-links
about: >
  Eight hosts, their seed and the registry have links of 4 Mbit/s, and three layers come at a time. Pieces take many
  seconds, but nothing is wrong, so the registry sends one copy, and the piece of a lost race.
host: {up: 4Mbit/s, down: 4Mbit/s}
seed_host: {up: 4Mbit/s, down: 4Mbit/s}
origin: {egress: 4Mbit/s}
zones: [{name: a, hosts: 8, seeds: 1}]
layers: [{size: 3MB, count: 3}]
sweep: [{field: seed, values: [1, 2, 3]}]
goals: {origin_copies: 1.184, complete: true}
