{{- define "meshd.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name | trunc 50 | trimSuffix "-" }}{{ else }}{{ printf "%s-%s" .Release.Name .Chart.Name | trunc 50 | trimSuffix "-" }}{{ end }}
{{- end }}

{{- define "meshd.selector" -}}
app.kubernetes.io/name: meshd
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "meshd.labels" -}}
{{ include "meshd.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* helm upgrade --reuse-values keeps the default of an older chart, a name that anybody could register. */}}
{{- define "meshd.image" -}}
{{- if has (.Values.image.repository | default "") (list "" "ghcr.io/meshd-project/meshd") }}
{{- fail "set image.repository to your own copy of meshd's image: none is published, and docs/start-kubernetes.md says how to build it" }}
{{- end -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* Where containerd reaches the node. With the default port, the node also listens on port 16, which no ordinary user can take. */}}
{{- define "meshd.clientAddr" -}}
127.0.0.1:{{ ternary 16 .Values.ports.mirror (eq (int .Values.ports.mirror) 65001) }}
{{- end }}

{{- define "meshd.keySecret" -}}
{{ .Values.meshKey.existingSecret | default (printf "%s-key" (include "meshd.name" .)) }}
{{- end }}

{{/* Where a node learns its zone: labels (of the pod, since Kubernetes 1.35), kubernetes (asks the API server), rtt or a cloud. */}}
{{- define "meshd.zoneFrom" -}}
{{- if ne .Values.zoneFrom "auto" }}{{ .Values.zoneFrom }}
{{- else if semverCompare ">=1.35.0-0" .Capabilities.KubeVersion.Version }}labels
{{- else }}kubernetes
{{- end }}
{{- end }}

{{/* The volumes that all pods of meshd have, besides the one for blobs. */}}
{{- define "meshd.volumes" -}}
- name: config
  configMap:
    name: {{ include "meshd.name" . }}
- name: mesh-key
  secret:
    secretName: {{ include "meshd.keySecret" . }}
    defaultMode: 0440
{{- if eq (include "meshd.zoneFrom" .) "labels" }}
- name: pod
  downwardAPI:
    items:
      - path: labels
        fieldRef: {fieldPath: metadata.labels}
{{- end }}
{{- range .Values.registries }}
{{- with .secret }}
- name: registry-{{ . | trunc 50 }}
  secret:
    secretName: {{ . }}
    defaultMode: 0440
{{- end }}
{{- end }}
{{- end }}

{{- define "meshd.volumeMounts" -}}
- name: config
  mountPath: /etc/meshd/config
  readOnly: true
- name: mesh-key
  mountPath: /etc/meshd/key
  readOnly: true
{{- if eq (include "meshd.zoneFrom" .) "labels" }}
- name: pod
  mountPath: /etc/meshd/pod
  readOnly: true
{{- end }}
{{- range .Values.registries }}
{{- with .secret }}
- name: registry-{{ . | trunc 50 }}
  mountPath: /etc/meshd/registries/{{ . }}
  readOnly: true
{{- end }}
{{- end }}
- name: blobs
  mountPath: /var/lib/meshd
{{- end }}

{{- define "meshd.env" -}}
{{- $env := .Values.extraEnv }}
{{- if eq (include "meshd.zoneFrom" .) "kubernetes" }}
{{- $env = append $env (dict "name" "NODE_NAME" "valueFrom" (dict "fieldRef" (dict "fieldPath" "spec.nodeName"))) }}
{{- end }}
{{- if .Values.advertiseNodeIP }}
{{- $env = append $env (dict "name" "MESHD_ADVERTISE_ADDR" "valueFrom" (dict "fieldRef" (dict "fieldPath" "status.hostIP"))) }}
{{- end }}
{{- toYaml $env }}
{{- end }}

{{- define "meshd.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
seccompProfile:
  type: RuntimeDefault
{{- end }}

{{/* The affinity of the pods on all nodes, given the root and whether they are seeds. Every term leaves out the nodes that the other DaemonSet is for. */}}
{{- define "meshd.affinity" -}}
{{- $root := index . 0 }}
{{- $affinity := deepCopy ($root.Values.affinity | default dict) }}   {{- /* helm upgrade --reuse-values has none from an older chart */}}
{{- $others := $root.Values.seeds.nodeSelector }}
{{- if and $others (not (index . 1)) }}
{{- $node := $affinity.nodeAffinity | default dict }}
{{- $required := $node.requiredDuringSchedulingIgnoredDuringExecution | default dict }}
{{- $terms := list }}
{{- range $term := $required.nodeSelectorTerms | default (list dict) }}
{{- range $label, $value := $others }}
{{- $not := dict "key" $label "operator" "NotIn" "values" (list $value) }}
{{- $terms = append $terms (merge (dict "matchExpressions" (append ($term.matchExpressions | default list) $not)) $term) }}
{{- end }}
{{- end }}
{{- $_ := set $affinity "nodeAffinity" (merge (dict "requiredDuringSchedulingIgnoredDuringExecution" (dict "nodeSelectorTerms" $terms)) $node) }}
{{- end }}
{{- toYaml $affinity }}
{{- end }}
