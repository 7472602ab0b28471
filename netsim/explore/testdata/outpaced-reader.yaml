name: outpaced-reader
about: A reader with a link of 500 Mbit/s is not thin, but another host reads twenty times as fast.
seed: 630996
zones:
  - {name: a, in: 2Gbit/s, out: 2Gbit/s, hosts: 3, host: {up: 10Gbit/s, down: 10Gbit/s}, unreachable: 30%}
origin: {zone: a, egress: 25Gbit/s, rtt: 2ms}
layers:
  - {size: 29MB}
  - {size: 15kB}
  - {size: 720kB}
  - {size: 21670kB}
  - {size: 8588kB}
  - {size: 47944kB}
  - {size: 264MB}
  - {size: 3kB}
  - {size: 30904kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 500Mbit/s, down: 500Mbit/s}}]
settle: 10s
