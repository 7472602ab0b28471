# Only the image has to be set: docs/start-kubernetes.md says how to build it. The defaults run one
# node of meshd on every host. (Kubernetes calls the hosts nodes.) See also docs/kubernetes.md.

image:
  repository: ""         # required: your own copy, such as registry.example/infra/meshd
  tag: ""                # default: the chart's appVersion
  pullPolicy: ""         # default: Always for the tag latest, else IfNotPresent
  pullSecrets: []        # names of Secrets

# The key that all nodes share. The chart generates it at the first install and keeps it in a
# Secret, even after an uninstall. `helm template` and Argo CD cannot look that Secret up, and
# would generate a new key each time. For them, create a Secret whose mesh.key is the output of
# `meshd key new`, and name it here.
meshKey:
  existingSecret: ""

# Seeds read from the registry for the other nodes. Without seeds, the nodes share that work.
seeds:
  # Hosts with these labels run seeds: kubectl label node NAME meshd.io/seed=true
  nodeSelector:
    meshd.io/seed: "true"
  # The number of seeds in pods of their own, which are spread over the zones. They store blobs,
  # but serve no clients.
  replicas: 0
  cacheSize: 50Gi
  resources:   # request more above 1,000 nodes: see "Large meshes" in docs/limits.md
    requests: {cpu: 100m, memory: 320Mi}
    limits: {memory: 2Gi}
  storageClassName: ""   # for the volume of each such pod; "" uses an emptyDir
  volumeSize: 60Gi
  # Where seeds keep the private images that nodes pull: disk (the default), bucket or none.
  private: ""
  # Lets hosts without egress connect through a seed to docker.io, to the registries in
  # `registries`, and to the servers in tunnelAllow. docs/seed.md describes the risk.
  tunnel: false
  tunnelAllow: []        # such as "*.storage.example"

# Where a node learns its zone. auto reads the host's label topology.kubernetes.io/zone. aws,
# aws-id, gcp and azure ask the cloud's metadata service. rtt infers it from round-trip times.
zoneFrom: auto
# Each zone reads its own copy of an image from the registry, and asks other zones only in an
# outage. Set this if your cloud charges for traffic between zones.
keepInZone: false

# The host's resolv.conf. meshd resolves registries with it, as containerd does, because a new host
# cannot reach the cluster DNS yet. With "", the file is not mounted.
hostResolvConf: /etc/resolv.conf

# The registries that pods use, apart from Docker Hub. A host that joins during an outage gets only
# their images from the mesh. Each needs `host` and `url`; docs/registries.md lists the other keys.
# The extra key `secret` names a Secret, which is mounted at /etc/meshd/registries/SECRET:
#   - host: harbor.example
#     url: https://harbor.example:8443
#     secret: harbor
#     ca: /etc/meshd/registries/harbor/ca.pem
#     credentials: /etc/meshd/registries/harbor/.dockerconfigjson
registries: []

# Any other settings from docs/configuration.md, such as upload-limit: 100MB/s
config: {}
extraArgs: []            # flags of `meshd run`
extraEnv: []             # environment variables with name and value, such as HTTPS_PROXY

cache:
  hostPath: /var/lib/meshd   # "" uses an emptyDir, which is lost when the pod is replaced
  size: 50Gi
  # meshd evicts blobs to keep this much of the disk free: a size or a percentage. Keep it above
  # the kubelet's thresholds. The kubelet removes images below 15 %, and evicts pods below 10 % or
  # 15 %.
  minFree: 20%

# Registers meshd as containerd's mirror. The pod adds meshd to _default/hosts.toml in certsDir,
# and removes it when it stops. If that file names mirrors already, meshd reads through them. Turn
# this off for k3s and RKE2: see docs/k3s.md.
containerd:
  enabled: true
  certsDir: /etc/containerd/certs.d
  # containerd's root directory, usually /var/lib/containerd. If it is set, the nodes also share
  # images that were pulled before meshd was installed, and store no layer twice. docs/disk.md says
  # what the pod can read there.
  root: ""

# Images that every host fetches before pods need them, including hosts that join later.
# A registry other than Docker Hub has to be in `registries`.
preheat:
  images: []             # such as registry.example/app:v7; meshd follows a tag that moves
  # The socket of the hosts' container runtime, such as /run/containerd/containerd.sock. If it is
  # set, the runtime pulls and unpacks these images, and those of `meshd preheat IMAGE --unpack`.
  # The socket gives meshd root's rights on the host. docs/preheat.md describes the risk.
  runtimeSocket: ""

# Serves models and datasets from huggingface.co to pods, at http://HOST-IP:65007. Everybody who
# reaches that port can download public models, and private ones with their own token. The port
# serves nothing else.
models:
  enabled: false

# Sends peer traffic over the host's Kubernetes IP. Set this if hosts have several networks.
advertiseNodeIP: false

ports:
  mirror: 65001          # on each host's loopback, along with port 16. If you change it, stay below 1024
  admin: 65002           # on the loopback address of each host
  control: 65003         # between hosts
  data: 65004            # between hosts
  metrics: 65006
  models: 65007

metrics:
  enabled: false         # serve /metrics on the host's address
  podMonitor: false      # for the Prometheus operator; needs metrics.enabled
  labels: {}             # labels of the PodMonitor, so that Prometheus selects it
  dashboard: false       # a ConfigMap with the Grafana dashboard, for Grafana's sidecar
  rules: false           # a PrometheusRule with the alerts

# Restricts the traffic into the pods of seeds.replicas. The other pods use the host's network,
# where network policies do not apply.
networkPolicy:
  enabled: false

# If the hosts enforce SELinux, set a type that may write to the host's directories: spc_t on RHEL
# and OpenShift, super_t on Bottlerocket.
seLinuxType: ""

# Enough for a mesh of 5,000 nodes: see "Large meshes" in docs/limits.md. The limit leaves room
# for the nodes that are seeds.
resources:
  requests: {cpu: 100m, memory: 160Mi}
  limits: {memory: 2Gi}
nodeSelector: {kubernetes.io/os: linux}
# The affinity of the DaemonSets' pods. The default excludes virtual hosts, which cannot run them.
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: eks.amazonaws.com/compute-type, operator: NotIn, values: [fargate]}
            - {key: type, operator: NotIn, values: [virtual-kubelet]}
tolerations:
  - operator: Exists     # run on every host, even if it has taints
priorityClassName: ""
podAnnotations: {}
podLabels: {}
updateStrategy:
  rollingUpdate: {maxUnavailable: 10%}
