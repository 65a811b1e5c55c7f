{{- include "odradek.completeValues" . -}}
{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "odradek.name" . }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/instance: {{ .Release.Name | quote }} }
    matchExpressions:
      - { key: app.kubernetes.io/name, operator: In, values: [odradek, odradek-console] }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {}
        {{- range .Values.networkPolicy.namespaces }}
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ include "odradek.string" . | quote }} } }
        {{- end }}
    {{- /* Prometheus and ingress controllers run in other namespaces. The HTTP service admits its callers itself. */}}
    {{- if .Values.metrics.enabled }}
    - ports: [{ port: metrics }]
    {{- end }}
    {{- if .Values.http.enabled }}
    - ports: [{ port: 8082 }]
    {{- end }}
{{- end }}
