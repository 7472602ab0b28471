{{/* containerd's layers, and its list of images beside them. The pod sees no files of containers. */}}

{{- define "meshd.contentVolumes" -}}
{{- with .Values.containerd.root }}
- name: containerd-content
  hostPath: {path: {{ clean . }}/io.containerd.content.v1.content, type: Directory}
- name: containerd-metadata
  hostPath: {path: {{ clean . }}/io.containerd.metadata.v1.bolt, type: Directory}
{{- end }}
{{- end }}

{{- define "meshd.contentMounts" -}}
{{- if .Values.containerd.root }}
- name: containerd-content
  mountPath: /containerd/io.containerd.content.v1.content
  readOnly: true
- name: containerd-metadata
  mountPath: /containerd/io.containerd.metadata.v1.bolt
  readOnly: true
{{- end }}
{{- end }}
