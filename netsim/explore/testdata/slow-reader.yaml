name: slow-reader
about: There is no seed, and one of the hosts that share the reading has a slow link.
zones: [{name: a, hosts: 5}]
classes: [{name: old, share: 20%, host: {up: 100Mbit/s, down: 100Mbit/s}}]
origin: {zone: a, egress: 10Gbit/s, rtt: 1ms}
layers: [{size: 4MB}, {size: 116MB}]
