{{- include "odradek.completeValues" . -}}
{{- $name := include "odradek.name" . -}}
# Clients begin here.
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
# Gives each node a name, also before it is ready: the controllers must find each other.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "odradek.labels" . | nindent 4 }}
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
