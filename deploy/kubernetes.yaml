# Made from deploy/helm by `make generate`. Fill in each empty image: docs/kubernetes.md#without-helm.
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: meshd
  namespace: meshd
  labels:
    app.kubernetes.io/name: meshd
    app.kubernetes.io/instance: meshd
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: meshd-0.1.0
data:
  meshd.yaml: |
    admin-addr: 127.0.0.1:65002
    bootstrap:
    - dns:meshd-mesh.meshd.svc:65003
    cache-size: 50Gi
    data-addr: :65004
    mesh-key: /etc/meshd/key/mesh.key
    min-free: 20%
    mirror-addr: 127.0.0.1:65001
    p2p-addr:
    - /ip4/0.0.0.0/tcp/65003
    - /ip6/::/tcp/65003
    zone-from: kubernetes
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: meshd
  namespace: meshd
  labels:
    app.kubernetes.io/name: meshd
    app.kubernetes.io/instance: meshd
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: meshd-0.1.0
spec:
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10%
  selector:
    matchLabels:
      app.kubernetes.io/name: meshd
      app.kubernetes.io/instance: meshd
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/name: meshd
        app.kubernetes.io/instance: meshd
        app.kubernetes.io/component: node
      annotations:
        kubectl.kubernetes.io/default-container: meshd
        meshd.io/config: d183612f687cbe388f0f58f894194a148d64d3c23f73c722bef6322815b22f1c
    spec:
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      serviceAccountName: meshd
      automountServiceAccountToken: true
      tolerations:
        - operator: Exists
      nodeSelector:
        kubernetes.io/os: linux
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: eks.amazonaws.com/compute-type
                operator: NotIn
                values:
                - fargate
              - key: type
                operator: NotIn
                values:
                - virtual-kubelet
              - key: meshd.io/seed
                operator: NotIn
                values:
                - "true"
      containers:
        # The first container, so that containerd pulls through meshd as soon as that runs.
        - name: containerd-hosts
          image: ""
          args:
            - setup
            - containerd
            - --until-stopped
            - --root=/host
            - --certs-dir=/etc/containerd/certs.d
            - --mirror-addr=127.0.0.1:16
          env:
            - {name: MESHD_MIRRORS_FROM, value: /etc/containerd/certs.d}
          resources:
            requests: {cpu: 1m, memory: 16Mi}
            limits: {memory: 128Mi}
          securityContext:
            runAsUser: 0   # root owns containerd's directory; the pod has no other rights of root
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: certs
              mountPath: /host/etc/containerd/certs.d
        - name: meshd
          image: ""
          args:
            - run
            - --config=/etc/meshd/config/meshd.yaml
            - --data-dir=/var/lib/meshd
          env:
            - name: MESHD_HOST_RESOLV_CONF
              value: /etc/meshd/host-resolv.conf
            - name: MESHD_MIRRORS_FROM
              value: /etc/containerd/certs.d
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          ports:
            - {name: control, containerPort: 65003}
            - {name: data, containerPort: 65004}
          readinessProbe:
            httpGet: {host: 127.0.0.1, port: 65002, path: /readyz}
            periodSeconds: 5
          startupProbe:
            httpGet: {host: 127.0.0.1, port: 65002, path: /healthz}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {host: 127.0.0.1, port: 65002, path: /healthz}
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 160Mi
          securityContext:
            runAsUser: 0   # root owns the directory on the host; the only capability is for port 16
            allowPrivilegeEscalation: false
            capabilities:
              add:
              - NET_BIND_SERVICE
              drop:
              - ALL
            readOnlyRootFilesystem: true
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: config
              mountPath: /etc/meshd/config
              readOnly: true
            - name: mesh-key
              mountPath: /etc/meshd/key
              readOnly: true
            - name: blobs
              mountPath: /var/lib/meshd
            - mountPath: /etc/meshd/host-resolv.conf
              name: resolv-conf
              readOnly: true
            - mountPath: /etc/containerd/certs.d
              name: certs
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: meshd
        - name: mesh-key
          secret:
            secretName: meshd-key
            defaultMode: 0440
        - hostPath:
            path: /etc/resolv.conf
            type: File
          name: resolv-conf
        - hostPath:
            path: /etc/containerd/certs.d
            type: DirectoryOrCreate
          name: certs
        - name: blobs
          hostPath: {path: /var/lib/meshd, type: DirectoryOrCreate}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: meshd-seed
  namespace: meshd
  labels:
    app.kubernetes.io/name: meshd
    app.kubernetes.io/instance: meshd
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: meshd-0.1.0
spec:
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10%
  selector:
    matchLabels:
      app.kubernetes.io/name: meshd
      app.kubernetes.io/instance: meshd
      app.kubernetes.io/component: seed
  template:
    metadata:
      labels:
        app.kubernetes.io/name: meshd
        app.kubernetes.io/instance: meshd
        app.kubernetes.io/component: seed
      annotations:
        kubectl.kubernetes.io/default-container: meshd
        meshd.io/config: d183612f687cbe388f0f58f894194a148d64d3c23f73c722bef6322815b22f1c
    spec:
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      serviceAccountName: meshd
      automountServiceAccountToken: true
      tolerations:
        - operator: Exists
      nodeSelector:
        kubernetes.io/os: linux
        meshd.io/seed: "true"
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: eks.amazonaws.com/compute-type
                operator: NotIn
                values:
                - fargate
              - key: type
                operator: NotIn
                values:
                - virtual-kubelet
      containers:
        # The first container, so that containerd pulls through meshd as soon as that runs.
        - name: containerd-hosts
          image: ""
          args:
            - setup
            - containerd
            - --until-stopped
            - --root=/host
            - --certs-dir=/etc/containerd/certs.d
            - --mirror-addr=127.0.0.1:16
          env:
            - {name: MESHD_MIRRORS_FROM, value: /etc/containerd/certs.d}
          resources:
            requests: {cpu: 1m, memory: 16Mi}
            limits: {memory: 128Mi}
          securityContext:
            runAsUser: 0   # root owns containerd's directory; the pod has no other rights of root
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: certs
              mountPath: /host/etc/containerd/certs.d
        - name: meshd
          image: ""
          args:
            - run
            - --config=/etc/meshd/config/meshd.yaml
            - --data-dir=/var/lib/meshd
            - --seed
          env:
            - name: MESHD_HOST_RESOLV_CONF
              value: /etc/meshd/host-resolv.conf
            - name: MESHD_MIRRORS_FROM
              value: /etc/containerd/certs.d
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          ports:
            - {name: control, containerPort: 65003}
            - {name: data, containerPort: 65004}
          readinessProbe:
            httpGet: {host: 127.0.0.1, port: 65002, path: /readyz}
            periodSeconds: 5
          startupProbe:
            httpGet: {host: 127.0.0.1, port: 65002, path: /healthz}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {host: 127.0.0.1, port: 65002, path: /healthz}
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 160Mi
          securityContext:
            runAsUser: 0   # root owns the directory on the host; the only capability is for port 16
            allowPrivilegeEscalation: false
            capabilities:
              add:
              - NET_BIND_SERVICE
              drop:
              - ALL
            readOnlyRootFilesystem: true
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: config
              mountPath: /etc/meshd/config
              readOnly: true
            - name: mesh-key
              mountPath: /etc/meshd/key
              readOnly: true
            - name: blobs
              mountPath: /var/lib/meshd
            - mountPath: /etc/meshd/host-resolv.conf
              name: resolv-conf
              readOnly: true
            - mountPath: /etc/containerd/certs.d
              name: certs
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: meshd
        - name: mesh-key
          secret:
            secretName: meshd-key
            defaultMode: 0440
        - hostPath:
            path: /etc/resolv.conf
            type: File
          name: resolv-conf
        - hostPath:
            path: /etc/containerd/certs.d
            type: DirectoryOrCreate
          name: certs
        - name: blobs
          hostPath: {path: /var/lib/meshd, type: DirectoryOrCreate}
---
# Nodes find each other by the addresses of this name.
apiVersion: v1
kind: Service
metadata:
  name: meshd-mesh
  namespace: meshd
  labels:
    app.kubernetes.io/name: meshd
    app.kubernetes.io/instance: meshd
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: meshd-0.1.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: meshd
    app.kubernetes.io/instance: meshd
  ports:
    - name: control
      port: 65003
    - name: data
      port: 65004
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: meshd
  namespace: meshd
  labels:
    app.kubernetes.io/name: meshd
    app.kubernetes.io/instance: meshd
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: meshd-0.1.0
automountServiceAccountToken: false
---
# Before Kubernetes 1.35, a pod can learn the zone of its node only by reading the node's labels.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: meshd-meshd-zone
  labels:
    app.kubernetes.io/name: meshd
    app.kubernetes.io/instance: meshd
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: meshd-0.1.0
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: meshd-meshd-zone
  labels:
    app.kubernetes.io/name: meshd
    app.kubernetes.io/instance: meshd
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: meshd-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: meshd-meshd-zone
subjects:
  - kind: ServiceAccount
    name: meshd
    namespace: meshd
