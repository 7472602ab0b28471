name: early-race
about: >
  Six hosts in zone c send a tenth of what they receive. Their peers are quick at first, so their first race against
  the registry is lost in TCP's slow start. Directly they need 15 s, and with peers alone a minute.
seed: 73037
zones:
  - {name: a, in: 500Mbit/s, out: 500Mbit/s, hosts: 5, host: {up: 200Mbit/s, down: 1Gbit/s}}
  - {name: b, in: 1Gbit/s, out: 1Gbit/s, hosts: 4, host: {up: 200Mbit/s, down: 1Gbit/s}}
  - {name: c, in: 25Gbit/s, out: 25Gbit/s, hosts: 6, host: {up: 10Mbit/s, down: 100Mbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 50ms}
    - {a: a, b: c, rtt: 54ms}
    - {a: b, b: c, rtt: 34ms}
origin: {zone: a, egress: 25Gbit/s, rtt: 1ms}
layers:
  - {size: 78MB}
  - {size: 3kB}
  - {size: 17kB}
  - {size: 13kB}
  - {size: 618kB}
  - {size: 8348kB}
  - {size: 4820kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 1s}]
settle: 10s
goals: {last_over_bound: 4.57, origin_copies: 8.387, complete: true}
