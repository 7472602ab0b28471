name: slow-host
about: The only host of zone b has a slow link. Its seed is fast, and the registry would not be sooner.
seed: 40513
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 25Gbit/s, out: 25Gbit/s, hosts: 1, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: c, in: 25Gbit/s, out: 25Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: d, in: 25Gbit/s, out: 25Gbit/s, hosts: 3, host: {up: 1Gbit/s, down: 1Gbit/s}, seeds: 1, seed_host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 57ms}
    - {a: a, b: c, rtt: 58ms}
    - {a: a, b: d, rtt: 67ms}
    - {a: b, b: c, rtt: 85ms}
    - {a: b, b: d, rtt: 66ms}
    - {a: c, b: d, rtt: 73ms}
origin: {zone: "", egress: 5Gbit/s, rtt: 40ms, per_connection: 800Mbit/s}
layers:
  - {size: 29MB}
  - {size: 4570kB}
  - {size: 16649kB}
  - {size: 6711kB}
  - {size: 7kB}
  - {size: 117MB}
  - {size: 17kB}
  - {size: 9816kB}
  - {size: 366kB}
pull: {parallel: 3}
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
