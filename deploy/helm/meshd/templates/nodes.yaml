{{- /* Two DaemonSets: one for the nodes that are seeds, one for all others. */}}
{{- range $seed := list false true }}
{{- with $ }}
{{- if or (not $seed) .Values.seeds.nodeSelector }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "meshd.name" . }}{{ if $seed }}-seed{{ end }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "meshd.labels" . | nindent 4 }}
spec:
  updateStrategy: {{- toYaml .Values.updateStrategy | nindent 4 }}
  selector:
    matchLabels:
      {{- include "meshd.selector" . | nindent 6 }}
      app.kubernetes.io/component: {{ ternary "seed" "node" $seed }}
  template:
    metadata:
      labels:
        {{- include "meshd.selector" . | nindent 8 }}
        app.kubernetes.io/component: {{ ternary "seed" "node" $seed }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        kubectl.kubernetes.io/default-container: meshd
        meshd.io/config: {{ include (print .Template.BasePath "/config.yaml") . | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      enableServiceLinks: false
      serviceAccountName: {{ include "meshd.name" . }}
      automountServiceAccountToken: {{ eq (include "meshd.zoneFrom" .) "kubernetes" }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with merge (dict) .Values.nodeSelector (ternary .Values.seeds.nodeSelector (dict) $seed) }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with include "meshd.affinity" (list . $seed) | fromYaml }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.seLinuxType }}
      securityContext:
        seLinuxOptions: {type: {{ . }}}
      {{- end }}
      containers:
        {{- if .Values.containerd.enabled }}
        # The first container, so that containerd pulls through meshd as soon as that runs.
        - name: containerd-hosts
          image: {{ include "meshd.image" . }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args:
            - setup
            - containerd
            - --until-stopped
            - --root=/host
            - --certs-dir={{ .Values.containerd.certsDir }}
            - --mirror-addr={{ include "meshd.clientAddr" . }}
          env:
            - {name: MESHD_MIRRORS_FROM, value: {{ .Values.containerd.certsDir }}}
          resources:
            requests: {cpu: 1m, memory: 16Mi}
            limits: {memory: 128Mi}
          securityContext:
            runAsUser: 0   # root owns containerd's directory; the pod has no other rights of root
            {{- include "meshd.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - name: certs
              mountPath: /host{{ .Values.containerd.certsDir }}
        {{- end }}
        - name: meshd
          image: {{ include "meshd.image" . }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args:
            - run
            - --config=/etc/meshd/config/meshd.yaml
            - --data-dir=/var/lib/meshd
            {{- if $seed }}
            - --seed
            {{- end }}
            {{- if .Values.containerd.root }}
            - --containerd-content=/containerd/io.containerd.content.v1.content
            {{- end }}
            {{- with include "meshd.preheatArgs" . | fromYamlArray }}{{ toYaml . | nindent 12 }}{{ end }}
            {{- with .Values.extraArgs }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with concat (include "meshd.hostEnv" . | fromYamlArray) (include "meshd.env" . | fromYamlArray) }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: control, containerPort: {{ .Values.ports.control }}}
            - {name: data, containerPort: {{ .Values.ports.data }}}
            {{- if .Values.metrics.enabled }}
            - {name: metrics, containerPort: {{ .Values.ports.metrics }}}
            {{- end }}
          readinessProbe:
            httpGet: {host: 127.0.0.1, port: {{ .Values.ports.admin }}, path: /readyz}
            periodSeconds: 5
          startupProbe:
            httpGet: {host: 127.0.0.1, port: {{ .Values.ports.admin }}, path: /healthz}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {host: 127.0.0.1, port: {{ .Values.ports.admin }}, path: /healthz}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            runAsUser: 0   # root owns the directory on the host; the only capability is for port 16
            {{- include "meshd.containerSecurity" . | fromYaml | merge (dict "capabilities" (dict "add" (list "NET_BIND_SERVICE"))) | toYaml | nindent 12 }}
          volumeMounts:
            {{- include "meshd.volumeMounts" . | nindent 12 }}
            {{- with include "meshd.hostMounts" . | fromYamlArray }}{{ toYaml . | nindent 12 }}{{ end }}
            {{- with include "meshd.contentMounts" . | fromYamlArray }}{{ toYaml . | nindent 12 }}{{ end }}
            {{- with include "meshd.preheatMounts" . | fromYamlArray }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- include "meshd.volumes" . | nindent 8 }}
        {{- with include "meshd.hostVolumes" . | fromYamlArray }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- with include "meshd.contentVolumes" . | fromYamlArray }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- with include "meshd.preheatVolumes" . | fromYamlArray }}{{ toYaml . | nindent 8 }}{{ end }}
        - name: blobs
          {{- with .Values.cache.hostPath }}
          hostPath: {path: {{ . }}, type: DirectoryOrCreate}
          {{- else }}
          emptyDir: {}
          {{- end }}
{{- end }}
{{- end }}
{{- end }}
