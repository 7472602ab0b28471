name: seeds-300
about: >
  How many seeds do 300 hosts need? They have links of 1 Gbit/s and all want a layer at once. The
  registry is 100 ms away, behind a link of 1 Gbit/s.
host: {up: 125MB/s, down: 125MB/s}
seed_host: {up: 125MB/s, down: 125MB/s}
origin: {zone: "", egress: 125MB/s, rtt: 100ms}
zones: [{name: a, hosts: 300}]
layers: [{size: 250MB}]
sweep: [{field: "zones[0].seeds", values: [0, 1, 2, 4]}]
