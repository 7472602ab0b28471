# Cloud hosts with little disk space. Only the hosts of one pool run meshd.
image: {repository: registry.example/infra/meshd}
zoneFrom: aws-id
keepInZone: true
cache:
  hostPath: ""
  size: 20Gi
seeds:
  nodeSelector: {}
nodeSelector: {pool: workers}
tolerations: []
containerd:
  enabled: false
extraArgs: [--log-level=debug]
models:
  enabled: true
affinity: null   # as helm upgrade --reuse-values leaves it after a chart without this value
