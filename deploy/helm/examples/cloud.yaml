# Nodes of a cloud without space on their disks, where only some nodes are to take part.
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
