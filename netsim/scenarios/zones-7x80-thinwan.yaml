name: zones-7x80-thinwan
about: >
  Seven zones of 80 hosts, 60 ms apart, behind pipes of 200 MB/s. To reach the bound, all pipes would have to be full all the time.
zones:
  - {name: home, hosts: 80, seeds: 3}
  - {name: z, count: 6, hosts: 80}
wan: {rtt: 60ms, out: 200MB/s, in: 200MB/s}
layers:
  - {size: 1.28GB}
goals: {last_over_bound: 1.60, origin_copies: 1.05, zone_copies: 1.03, duplicates: 1%, complete: true}
