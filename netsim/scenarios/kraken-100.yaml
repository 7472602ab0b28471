name: kraken-100
about: >
  Kraken's published benchmark, with 100 hosts. They pull 3 GB in two layers at up to 300 MB/s, and five seeds have
  the image. Kraken's README (github.com/uber/kraken) reports a median of 10 s, a p99 of 18 s and a p99.9 of 22 s for
  2,600 hosts.
host: {up: 300MB/s, down: 300MB/s}
seed_host: {up: 300MB/s, down: 300MB/s}
zones: [{name: a, hosts: 100, seeds: 5}]
origin: {egress: 1GB/s, rtt: 1ms}
layers: [{size: 1.5GB, count: 2}]
warm: [{seeds: true}]
goals: {last_over_bound: 1.10, origin_copies: 0.005, complete: true}
