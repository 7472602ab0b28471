# Settings of the node on this host. All are optional. By default, clients pull through 127.0.0.1:16.
# Each key is a flag of `meshd run` without the leading dashes. `man meshd` describes them all.
# The service sets data-dir and mesh-key by flags, which override this file.
# After a change, run: systemctl restart meshd

# Where to find the first peers. One reachable peer is enough to join the mesh.
#bootstrap:
#  - /ip4/10.0.0.1/tcp/65003
#  - dns:meshd.example

# This node's data centre or availability zone. By default, the node infers it from round-trip times.
#zone: fra1

# A seed downloads from the registries for its peers. Make one or two nodes in each zone seeds.
#seed: true

# Maximum size of the cache in /var/lib/meshd, and the disk space to leave free for other programs.
# On a Kubernetes host, min-free is 20% by default, because the kubelet evicts pods below 15%.
#cache-size: 50GiB
#min-free: 1GiB

# Rate limits, such as 100MB/s. 0 means no limit.
#download-limit: 0
#upload-limit: 0

# Registries that are not plain https://HOST, or from which seeds and preheats should download.
#registry:
#  - host: harbor.example
#    url: https://harbor.example:8443
#    ca: /etc/ssl/certs/ca-certificates.crt
