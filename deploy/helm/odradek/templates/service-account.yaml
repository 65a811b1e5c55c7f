{{- include "odradek.completeValues" . -}}
{{- $account := include "odradek.serviceAccount" . -}}
{{- if include "odradek.createsServiceAccount" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account | quote }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
  annotations: {{ include "odradek.stringMap" .Values.serviceAccount.annotations }}
automountServiceAccountToken: false
{{- end }}
{{- if .Values.rack.enabled }}
{{- $role := printf "%s:%s:rack" (include "odradek.name" .) .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role | quote }} }
subjects:
  - { kind: ServiceAccount, name: {{ $account | quote }}, namespace: {{ .Release.Namespace | quote }} }
{{- end }}
