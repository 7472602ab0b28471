name: probed-width
about: A probe shows that the head office is wide. The thin site then stops reading.
seed: 300969
zones:
  - {name: a, in: 10Gbit/s, out: 10Gbit/s, hosts: 9, host: {up: 1Gbit/s, down: 1Gbit/s}}
  - {name: b, in: 200Mbit/s, out: 200Mbit/s, hosts: 5, host: {up: 1Gbit/s, down: 1Gbit/s}}
wan:
  pairs:
    - {a: a, b: b, rtt: 55ms}
origin: {zone: "", egress: 25Gbit/s, rtt: 10ms, per_connection: 800Mbit/s}
layers:
  - {size: 78MB}
  - {size: 4251kB}
  - {size: 65MB}
  - {size: 53636kB}
pull: {parallel: 3}
arrivals: [{kind: uniform, over: 4s}]
settle: 10s
