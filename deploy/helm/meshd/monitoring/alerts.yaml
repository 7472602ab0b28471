# Alerts for Prometheus: rule_files of Prometheus itself, or metrics.rules of the Helm chart.
groups:
  - name: meshd
    rules:
      - alert: MeshdDown
        expr: up{job=~".*meshd.*"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: meshd does not run on {{ $labels.instance }}
          description: Clients there pull from the registry by themselves.
      - alert: MeshdAlone
        expr: meshd_peers == 0 and on() count(meshd_build_info) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: meshd on {{ $labels.instance }} has no connection to the mesh
          description: Run `meshd doctor` there.
      - alert: MeshdHostsLost
        expr: max(meshd_members_lost) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: the mesh has lost hosts
          description: "`meshd fleet` on any host names them. If one is gone for good, run `meshd fleet --forget HOST`."
      - alert: MeshdSeedCannotRead
        expr: meshd_seed_failing_registries > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: the seed {{ $labels.instance }} cannot read from a registry
          description: Hosts read for themselves meanwhile. `meshd doctor` on the seed names the registry.
      - alert: MeshdKeepsNothing
        expr: meshd_not_kept == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: meshd on {{ $labels.instance }} cannot store blobs
          description: The disk is full or refuses writes. `meshd doctor` there says which, and what to do.
      - alert: MeshdPullsFail
        expr: sum by (instance, cause) (rate(meshd_client_errors_total{cause=~"registry|overloaded|node|aborted"}[10m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: pulls through {{ $labels.instance }} fail ({{ $labels.cause }})
          description: The log of meshd there has a line for each.
      - alert: MeshdPullsSlow
        expr: increase(meshd_client_pulls_slow_total[1h]) > 2 and increase(meshd_client_pulls_slow_total[1h]) > 0.1 * increase(meshd_client_pulls_total[1h])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: more than a tenth of the pulls through {{ $labels.instance }} are slow
          description: Run `meshd pulls --since 1h` there to see for whom the clients waited.
      - alert: MeshdCacheTooSmall
        expr: increase(meshd_store_evicted_age_seconds_sum[6h]) < 3600 * increase(meshd_store_evicted_age_seconds_count[6h])
        for: 6h
        labels: {severity: info}
        annotations:
          summary: meshd on {{ $labels.instance }} deletes blobs that were used less than an hour ago
          description: Raise --cache-size, or make room on the disk.
      - alert: MeshdRegistryLimit
        expr: sum by (instance) (rate(meshd_client_errors_total{cause="rate_limited"}[10m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: a registry limits the pulls of {{ $labels.instance }}
          description: Log in at the registry, or raise --tag-ttl.
      - alert: MeshdReadsTwice
        expr: sum(rate(meshd_bytes_in_total{source="origin"}[1h])) > 0.5 * sum(rate(meshd_client_bytes_total[1h])) and count(meshd_build_info) > 4 and sum(rate(meshd_client_bytes_total[1h])) > 1e6
        for: 1h
        labels: {severity: info}
        annotations:
          summary: the mesh spares the registry less than half of the bytes
          description: Few nodes pull the same images, or nodes do not find each other. `meshd doctor` checks the latter.
      - alert: MeshdBucketFails
        expr: meshd_seed_storage_readable == 0 or meshd_seed_storage_writable == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: the bucket of the seed {{ $labels.instance }} does not answer
          description: The seed reads from the registry meanwhile. `meshd status` there has the reason.
      - alert: MeshdCorruptBlobs
        expr: increase(meshd_scrub_corrupt_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: blobs on the disk of {{ $labels.instance }} were damaged
          description: meshd fetches them again. The disk may be failing.
