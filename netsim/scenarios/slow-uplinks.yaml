name: slow-uplinks
about: >
  Six hosts that receive 10 MB/s and send little pull at once. The registry would give each of them the image in 1.8 s.
host: {up: 100kB/s, down: 10MB/s}
zones: [{name: a, hosts: 6}]
layers: [{size: 16MiB}]
sweep: [{field: host.up, values: [1kB/s, 50kB/s, 2Mbit/s, 10Mbit/s]}]
goals: {last_over_bound: 3.93, longest_wait: 5.26s, complete: true}
