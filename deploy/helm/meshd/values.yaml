# All settings have working defaults: `helm install meshd deploy/helm/meshd` gives a mesh of all nodes.

image:
  repository: ghcr.io/meshd-project/meshd   # or that of your own registry: see docs/kubernetes.md
  tag: ""                # default: the chart's appVersion
  pullPolicy: ""         # default: Always for the tag latest, else IfNotPresent
  pullSecrets: []        # names of Secrets

# The key that all nodes share. The chart makes one at the first install and keeps it in a Secret,
# also after an uninstall. `helm template` and Argo CD cannot look the Secret up and would make a new
# key each time: make a Secret with the output of `meshd key new` under mesh.key, and name it here.
meshKey:
  existingSecret: ""

# Seeds read from the registry what no node has. Without any, the nodes agree on who reads what.
seeds:
  # Nodes with these labels are seeds: kubectl label node NAME meshd.io/seed=true
  nodeSelector:
    meshd.io/seed: "true"
  # Or pods of their own, spread over the zones. They store blobs, but serve no clients.
  replicas: 0
  cacheSize: 50Gi
  resources:   # request more above 1,000 nodes: see "Large meshes" in docs/limits.md
    requests: {cpu: 100m, memory: 320Mi}
    limits: {memory: 2Gi}
  storageClassName: ""   # of a volume for the blobs of each pod; "" is an emptyDir
  volumeSize: 60Gi
  # Where seeds keep the private images that nodes pull: disk (the default), bucket or none.
  private: ""
  # Seeds carry the connections of nodes that have no way to the registries: to docker.io, those in
  # `registries`, and the hosts in tunnelAllow. docs/seed.md says what that opens.
  tunnel: false
  tunnelAllow: []        # such as "*.storage.example"

# Where a node learns its zone. auto: from the node's label topology.kubernetes.io/zone. Others:
# aws, aws-id, gcp, azure, or rtt to infer it from round-trip times.
zoneFrom: auto
# Each zone reads its own copy of an image from the registry, and asks other zones only in an outage.
# For clouds that charge for bytes between zones.
keepInZone: false

# The node's resolv.conf. meshd resolves the names of registries with it, as containerd does, because a new
# node cannot reach the cluster's name server yet. "" leaves it out.
hostResolvConf: /etc/resolv.conf

# Registries that are not plain https://HOST, with the keys of docs/registries.md. secret names a
# Secret whose files are in /etc/meshd/registries/SECRET:
#   - host: harbor.example
#     url: https://harbor.example:8443
#     secret: harbor
#     ca: /etc/meshd/registries/harbor/ca.pem
#     credentials: /etc/meshd/registries/harbor/.dockerconfigjson
registries: []

# More settings of docs/configuration.md, such as upload-limit: 100MB/s
config: {}
extraArgs: []            # flags of `meshd run`
extraEnv: []             # as in a container, for example HTTPS_PROXY

cache:
  hostPath: /var/lib/meshd   # "" is an emptyDir, which is empty again after each update of a pod
  size: 50Gi
  # Blobs give way to the pods' data while less than this is free: a size, or a share of the disk. The
  # kubelet removes images below 15 % and evicts pods below 10 % or 15 %, so it should be more.
  minFree: 20%

# How containerd finds meshd. The pod writes _default/hosts.toml here and removes it when it stops.
# If that file names mirrors already, meshd reads through them.
containerd:
  enabled: true
  certsDir: /etc/containerd/certs.d
  # containerd's directory, usually /var/lib/containerd. With it, nodes share the images that they had
  # before meshd, and store no layer twice. docs/disk.md says what the pod can read there.
  root: ""

# Images that every node has before pods need them, new nodes too.
preheat:
  images: []             # such as registry.example/app:v7; a tag that moves is followed
  # The socket of the nodes' container runtime, such as /run/containerd/containerd.sock. With it, the
  # runtime pulls and unpacks these images, and those of `meshd preheat IMAGE --unpack`. It gives meshd
  # all rights on the node: docs/seed.md says who gains what.
  runtimeSocket: ""

# Serve models and datasets of huggingface.co to pods, at http://ADDRESS-OF-THE-NODE:65007. Everybody
# who reaches that port can use it: for public models, for private ones with a token of their own, and for
# nothing else.
models:
  enabled: false

# Each pod tells the others only the address that Kubernetes has for its node. For nodes with several networks.
advertiseNodeIP: false

ports:
  mirror: 65001          # on the loopback address of each node
  admin: 65002           # the same
  control: 65003         # between nodes
  data: 65004            # between nodes
  metrics: 65006
  models: 65007

metrics:
  enabled: false         # serve /metrics on the address of the node
  podMonitor: false      # for the Prometheus operator; needs metrics.enabled
  labels: {}             # of the PodMonitor, so that Prometheus selects it
  dashboard: false       # a ConfigMap with the Grafana dashboard, for Grafana's sidecar
  rules: false           # a PrometheusRule with the alerts

# Restricts the pods of seeds.replicas. Pods on the network of their node are not subject to
# network policies.
networkPolicy:
  enabled: false

# Where SELinux is enforced, the type that may write to directories of the node: spc_t on RHEL and
# OpenShift, super_t on Bottlerocket.
seLinuxType: ""

# Enough for a mesh of 5,000 nodes: see "Large meshes" in docs/limits.md. The limit leaves room
# for the nodes that are seeds.
resources:
  requests: {cpu: 100m, memory: 160Mi}
  limits: {memory: 2Gi}
nodeSelector: {kubernetes.io/os: linux}
# Of the pods on all nodes. By default there are none on virtual nodes, which cannot run them.
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: eks.amazonaws.com/compute-type, operator: NotIn, values: [fargate]}
            - {key: type, operator: NotIn, values: [virtual-kubelet]}
tolerations:
  - operator: Exists     # every node, those with taints too
priorityClassName: ""
podAnnotations: {}
podLabels: {}
updateStrategy:
  rollingUpdate: {maxUnavailable: 10%}
