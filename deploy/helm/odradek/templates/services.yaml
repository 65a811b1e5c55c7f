{{- include "odradek.completeValues" . -}}
{{- $name := include "odradek.name" . -}}
{{- /* `helm template` does not print NOTES.txt. */ -}}
{{- range include "odradek.warnings" . | fromJsonArray }}
# WARNING: {{ . }}
{{- end }}
# The bootstrap address for clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
spec:
  selector: {{- include "odradek.labels" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092 }
    {{- if .Values.schemaRegistry.enabled }}
    - { name: schemas, port: 8081 }
    {{- end }}
    {{- if .Values.http.enabled }}
    - { name: http, port: 8082 }
    {{- end }}
---
# Gives each pod a DNS name even before it is ready, because it needs its peers in order to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "odradek.labels" . | nindent 4 }}
  annotations:
    {{- if include "odradek.isClosedByDefault" . }}
    odradek/closed-by-default: "true"
    {{- end }}
    {{- if include "odradek.hasGrown" . }}
    odradek/quorum-has-grown: "true"
    {{- end }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "odradek.labels" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092 }
    - { name: controller, port: 9093 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "odradek.labels" . | nindent 6 }}
