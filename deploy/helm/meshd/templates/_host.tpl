{{/* What meshd needs of its node to reach registries as containerd does: its name servers and its mirrors. */}}

{{- define "meshd.hostResolvConf" -}}
{{- /* helm upgrade --reuse-values has no such value from an older chart. */}}
{{- ternary (.Values.hostResolvConf | default "") "/etc/resolv.conf" (hasKey .Values "hostResolvConf") }}
{{- end }}

{{- define "meshd.hostEnv" -}}
{{- if include "meshd.hostResolvConf" . }}
- {name: MESHD_HOST_RESOLV_CONF, value: /etc/meshd/host-resolv.conf}
{{- end }}
{{- if .Values.containerd.enabled }}
- {name: MESHD_MIRRORS_FROM, value: {{ .Values.containerd.certsDir }}}
{{- end }}
{{- end }}

{{- define "meshd.hostMounts" -}}
{{- if include "meshd.hostResolvConf" . }}
- name: resolv-conf
  mountPath: /etc/meshd/host-resolv.conf
  readOnly: true
{{- end }}
{{- if .Values.containerd.enabled }}
{{- /* At the node's path, because a hosts.toml may name files beside it by that. */}}
- name: certs
  mountPath: {{ .Values.containerd.certsDir }}
  readOnly: true
{{- end }}
{{- end }}

{{- define "meshd.hostVolumes" -}}
{{- with include "meshd.hostResolvConf" . }}
- name: resolv-conf
  hostPath: {path: {{ . }}, type: File}
{{- end }}
{{- if .Values.containerd.enabled }}
- name: certs
  hostPath: {path: {{ .Values.containerd.certsDir }}, type: DirectoryOrCreate}
{{- end }}
{{- end }}
