name: thin-seed
about: The only seed is at the site with the thin pipe. Does the fast site wait for it?
origin: {zone: "", egress: 2Gbit/s, rtt: 25ms}
zones:
  - {name: hq, hosts: 10, out: 5Gbit/s, in: 5Gbit/s}
  - {name: small, hosts: 4, seeds: 1, out: 50Mbit/s, in: 200Mbit/s}
layers: [{size: 256MiB}]
goals: {last_over_bound: 1.07, origin_copies: 1.214, longest_wait: 1.01s, complete: true}
