{{- include "odradek.completeValues" . -}}
{{- if .Values.console.enabled }}
{{- $name := include "odradek.name" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-console
  labels: { app.kubernetes.io/name: odradek-console, app.kubernetes.io/instance: {{ .Release.Name }} }
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: odradek-console, app.kubernetes.io/instance: {{ .Release.Name }} }
  template:
    metadata:
      labels: { app.kubernetes.io/name: odradek-console, app.kubernetes.io/instance: {{ .Release.Name }} }
    spec:
      {{- include "odradek.pod" . | nindent 6 }}
      containers:
        - name: console
          image: {{ include "odradek.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          command: ["sh", "-c"]
          args:
            - |
              {{- include "odradek.clientFile" . | nindent 14 }}
              {{- if .Values.sasl.secretName }}
              echo sasl.mechanism=SCRAM-SHA-512 >> /tmp/client.properties
              {{- end }}
              {{- if .Values.schemaRegistry.enabled }}
              echo schema.registry.url=http{{ if .Values.tls.secretName }}s{{ end }}://{{ $name }}.{{ .Release.Namespace }}.svc:8081 >> /tmp/client.properties
              echo basic.auth.credentials.source=SASL_INHERIT >> /tmp/client.properties
              {{- end }}
              exec odradek console -b {{ $name }}.{{ .Release.Namespace }}.svc:9092 --command-config /tmp/client.properties \
                --host 0.0.0.0 --host-name {{ $name }}-console{{ if .Values.sasl.secretName }} --login{{ end }}
                {{- range list "" ".svc" ".svc.cluster.local" }} --host-name {{ $name }}-console.{{ $.Release.Namespace }}{{ . }}{{ end }}
          volumeMounts: {{- include "odradek.mounts" . | nindent 12 }}
          ports:
            - { name: http, containerPort: 9080 }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-console
  labels: { app.kubernetes.io/name: odradek-console, app.kubernetes.io/instance: {{ .Release.Name }} }
spec:
  selector: { app.kubernetes.io/name: odradek-console, app.kubernetes.io/instance: {{ .Release.Name }} }
  ports:
    - { name: http, port: 9080 }
{{- end }}
