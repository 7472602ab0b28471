name: two-sources
about: Two zones have the image. A third needs both of their links.
seed: 300578
zones:
  - {name: a, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 10Gbit/s, down: 10Gbit/s}, unreachable: 30%}
  - {name: b, in: 500Mbit/s, out: 500Mbit/s, hosts: 5, host: {up: 10Gbit/s, down: 10Gbit/s}, unreachable: 50%}
  - {name: c, in: 25Gbit/s, out: 25Gbit/s, hosts: 5, host: {up: 10Gbit/s, down: 10Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 83ms}
    - {a: a, b: c, rtt: 98ms}
    - {a: b, b: c, rtt: 67ms}
origin: {zone: "", egress: 10Gbit/s, rtt: 10ms, per_connection: 400Mbit/s}
layers:
  - {size: 29MB}
  - {size: 881kB}
  - {size: 50932kB}
  - {size: 32636kB}
  - {size: 14kB}
  - {size: 17kB}
  - {size: 13kB}
  - {size: 661kB}
  - {size: 9kB}
  - {size: 13kB}
  - {size: 85500kB}
  - {size: 6838kB}
pull: {parallel: 6}
arrivals: [{kind: rolling, over: 1m10s}]
settle: 10s
