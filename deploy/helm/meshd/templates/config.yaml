{{- $registries := list }}
{{- range .Values.registries }}{{ $registries = append $registries (omit . "secret") }}{{ end }}
{{- $config := dict
  "mesh-key" "/etc/meshd/key/mesh.key"
  "bootstrap" (list (printf "dns:%s-mesh.%s.svc:%v" (include "meshd.name" .) .Release.Namespace .Values.ports.control))
  "mirror-addr" (printf "127.0.0.1:%v" .Values.ports.mirror)
  "admin-addr" (printf "127.0.0.1:%v" .Values.ports.admin)
  "p2p-addr" (list (printf "/ip4/0.0.0.0/tcp/%v" .Values.ports.control) (printf "/ip6/::/tcp/%v" .Values.ports.control))
  "data-addr" (printf ":%v" .Values.ports.data)
  "cache-size" .Values.cache.size
  "min-free" .Values.cache.minFree }}
{{- with $registries }}{{ $_ := set $config "registry" . }}{{ end }}
{{- with .Values.seeds.private }}{{ $_ := set $config "seed-private" . }}{{ end }}
{{- with .Values.seeds.tunnel }}{{ $_ := set $config "seed-tunnel" . }}{{ end }}
{{- with .Values.seeds.tunnelAllow }}{{ $_ := set $config "seed-tunnel-allow" . }}{{ end }}
{{- with .Values.keepInZone }}{{ $_ := set $config "keep-in-zone" . }}{{ end }}
{{- $zone := include "meshd.zoneFrom" . }}
{{- if eq $zone "labels" }}{{ $_ := set $config "zone-from" "file:/etc/meshd/pod/labels" }}
{{- else if ne $zone "rtt" }}{{ $_ := set $config "zone-from" $zone }}
{{- end }}
{{- if (.Values.models | default dict).enabled }}{{ $_ := set $config "models-addr" (printf ":%v" (.Values.ports.models | default 65007)) }}{{ end }}
{{- if .Values.metrics.enabled }}{{ $_ := set $config "metrics-addr" (printf ":%v" .Values.ports.metrics) }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "meshd.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "meshd.labels" . | nindent 4 }}
data:
  meshd.yaml: |
    {{- merge (deepCopy .Values.config) $config | toYaml | nindent 4 }}
