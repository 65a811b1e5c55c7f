{{- include "odradek.completeValues" . -}}
{{- include "odradek.checkChange" . -}}
{{- $name := include "odradek.name" . -}}
{{- $pod := include "odradek.nodePod" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
  annotations:
    odradek/pod-checksum: {{ sha256sum $pod | quote }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  # No pod can become ready until a majority of the controllers runs.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "odradek.labels" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.storage.size }} } }
