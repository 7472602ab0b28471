name: silent-holder
about: One of two seeds loses power. The other takes over its stripes while it still reads its own.
seed: 62375
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 2, host: {up: 2500Mbit/s, down: 2500Mbit/s}, seeds: 2, seed_host: {up: 2500Mbit/s, down: 2500Mbit/s}}
  - {name: b, in: 10Gbit/s, out: 10Gbit/s, hosts: 4, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 121ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 120ms, per_connection: 800Mbit/s}
layers:
  - {size: 29MB}
  - {size: 43842kB}
  - {size: 690kB}
  - {size: 43719kB}
  - {size: 1702kB}
  - {size: 13kB}
  - {size: 10kB}
  - {size: 29593kB}
  - {size: 2006kB}
  - {size: 27812kB}
  - {size: 13kB}
  - {size: 5929kB}
pull: {parallel: 6, retry: 1s}
faults: [{at: 1.129s, kill_seeds: 1, silent: true}]
settle: 10s
