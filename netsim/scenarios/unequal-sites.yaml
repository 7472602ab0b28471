name: unequal-sites
about: >
  Three sites of three hosts and a seed pull a small image at once from a strong registry. Their links differ, and two
  send much less than they receive. How long does each site take, beside a caching proxy in each
  (meshd sim lab --proxies)?
host: {up: 100Mbit/s, down: 100Mbit/s}
seed_host: {up: 200Mbit/s, down: 200Mbit/s}
network: {overhead: 4.6%}
origin: {zone: "", egress: 200Mbit/s, rtt: 40ms}
wan: {rtt: 40ms}
zones:
  - {name: wide, hosts: 3, seeds: 1, rtt: 100us, in: 40Mbit/s, out: 40Mbit/s}
  - {name: medium, hosts: 3, seeds: 1, rtt: 100us, in: 20Mbit/s, out: 2Mbit/s}
  - {name: thin, hosts: 3, seeds: 1, rtt: 100us, in: 10Mbit/s, out: 2Mbit/s}
layers: [{size: 10MiB}, {size: 5MiB}, {size: 3MiB}, {size: 2MiB}]
pull: {manifest: true}
goals: {complete: true}
