# For deploy/kubernetes.yaml, which has to work in every cluster and cannot make a key.
image: {repository: registry.example/infra/meshd}   # left empty in that file
meshKey:
  existingSecret: meshd-key
zoneFrom: kubernetes   # what the chart does before Kubernetes 1.35
