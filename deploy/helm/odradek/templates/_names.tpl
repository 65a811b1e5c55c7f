{{/* The name of a Service must start with a letter, and cannot contain a dot. */}}
{{- define "odradek.name" -}}
{{- $format := ternary "odradek-%s" "%s-odradek" (regexMatch "^[0-9]" .Release.Name) -}}
{{- if eq .Release.Name "odradek" }}odradek{{ else }}{{ printf $format .Release.Name | replace "." "-" | trunc 50 | trimSuffix "-" }}{{ end -}}
{{- end -}}

{{- define "odradek.labels" -}}
app.kubernetes.io/name: odradek
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "odradek.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{/* 16 bytes in base64, as Kafka writes an id. */}}
{{- define "odradek.clusterId" -}}
{{- .Values.clusterId | default (printf "%s/%s" .Release.Namespace .Release.Name | sha256sum | trunc 16 | b64enc | replace "=" "") -}}
{{- end -}}

{{/* The DNS domain of the broker pods. */}}
{{- define "odradek.domain" -}}
{{ include "odradek.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* The addresses of the first pods. Unlike the Service, they also work while no pod is ready. */}}
{{- define "odradek.bootstrap" -}}
{{- range until (int (min 3 (int .Values.replicas))) }}{{ if . }},{{ end }}{{ include "odradek.name" $ }}-{{ . }}.{{ include "odradek.domain" $ }}:9092{{ end -}}
{{- end -}}

{{/* Empty for the namespace's default account. */}}
{{- define "odradek.serviceAccount" -}}
{{- $account := .Values.serviceAccount -}}
{{- if $account.name }}{{ $account.name }}{{ else if or $account.create .Values.rack.enabled }}{{ include "odradek.name" . }}{{ end -}}
{{- end -}}

{{/* What goes before and after a command that an operator should run. */}}
{{- define "odradek.exec" -}}
kubectl exec --namespace {{ .Release.Namespace }} service/{{ include "odradek.name" . }} -c node --
{{- end -}}
{{- define "odradek.access" -}}
{{ include "odradek.name" . }}.{{ .Release.Namespace }}.svc:9092{{ if ne (include "odradek.protocol" .) "PLAINTEXT" }} --command-config /tmp/client.properties{{ end }}
{{- end -}}

{{- define "odradek.protocol" -}}
{{ if .Values.sasl.secretName }}SASL_{{ end }}{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end -}}
