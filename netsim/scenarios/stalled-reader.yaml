name: stalled-reader
about: >
  Three sites behind links of 20 Mbit/s pull one layer of 16 MB. One host in fifteen gets only 20 kB/s, and does not
  count in the times. Do the others wait for it?
host: {up: 1Gbit/s, down: 1Gbit/s}
classes: [{name: stalled, share: 7%, host: {up: 1Gbit/s, down: 20kB/s}, slow: true}]
network: {overhead: 4.6%}
origin: {zone: "", egress: 10Gbit/s, rtt: 40ms}
wan: {rtt: 40ms, in: 20Mbit/s, out: 20Mbit/s}
zones: [{name: z, count: 3, hosts: 5}]
layers: [{size: 16MB}]
pull: {manifest: true}
goals: {last_over_bound: 3.5, origin_copies: 2.1, complete: true}
