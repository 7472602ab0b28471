name: busiest-host
about: >
  A zone of 300 hosts and one of 3,000 pull a small image within half a second, without a seed. The busiest host of the
  larger zone may have one and a half times as many partners as that of the smaller one.
host: {up: 100Mbit/s, down: 100Mbit/s}
zones: [{name: a, hosts: 300}]
origin: {zone: "", egress: 1Gbit/s, rtt: 20ms}
layers: [{size: 2MiB}, {size: 300KiB}, {size: 64KiB}]
pull: {manifest: true}
arrivals: [{kind: uniform, over: 500ms}]
goals: {origin_copies: 1.000, partners: 30, most_partners: 214, complete: true}
sweep: [{field: "zones[0].hosts", values: [300, 3000], with: [{field: goals.most_partners, values: [214, 196]}]}]
