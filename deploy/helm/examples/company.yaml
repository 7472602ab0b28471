# A private registry, a proxy to the outside, seeds in pods of their own, and monitoring.
image:
  repository: harbor.example/mirror/meshd
  tag: v1.2.0
  pullPolicy: Always
  pullSecrets: [harbor]
registries:
  - host: harbor.example
    url: https://harbor.example:8443
    secret: harbor
    ca: /etc/meshd/registries/harbor/ca.pem
    credentials: /etc/meshd/registries/harbor/.dockerconfigjson
extraEnv:
  - name: HTTPS_PROXY
    value: http://proxy.example:3128
  - name: NO_PROXY
    value: .example,10.0.0.0/8
config:
  upload-limit: 200MB/s
  stale: 24h
seeds:
  replicas: 2
  cacheSize: 200Gi
  storageClassName: fast
  volumeSize: 250Gi
  private: disk
  tunnel: true
  tunnelAllow: ["*.storage.example"]
metrics:
  enabled: true
  podMonitor: true
  dashboard: true
  rules: true
  labels: {release: prometheus}
networkPolicy:
  enabled: true
cache:
  hostPath: /srv/meshd
  size: 100Gi
containerd:
  root: /var/lib/containerd
preheat:
  images: [harbor.example/prod/app:v7]
  runtimeSocket: /run/containerd/containerd.sock
priorityClassName: system-node-critical
podLabels: {team: platform}
podAnnotations: {example.com/owner: platform}
seLinuxType: spc_t
