{{- include "odradek.completeValues" . -}}
{{- $name := include "odradek.name" . -}}
{{- $apply := .Values.apply -}}
{{- $replicas := int .Values.replicas -}}
{{- $resources := list -}}
{{- range deepCopy ($apply.resources | default list) -}}
  {{- /* A development cluster can use the values of production: its topics get at most one replica per pod. */ -}}
  {{- if and (lt $replicas 3) (eq (toString .kind) "KafkaTopic") (kindIs "map" .spec) -}}
    {{- range $key, $map := dict "replicas" .spec "min.insync.replicas" (.spec.config | default dict) -}}
      {{- if gt (int (get $map $key)) $replicas }}{{ $_ := set $map $key $replicas }}{{ end -}}
    {{- end -}}
  {{- end -}}
  {{- if not (include "odradek.lacksService" (list $ .)) }}{{ $resources = append $resources . }}{{ end -}}
{{- end -}}
{{- if and $resources $replicas }}
{{- $job := dict "root" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-apply
  labels: {{- include "odradek.labels" . | nindent 4 }}
    odradek/apply: "true"
data:
  resources.yaml: |
    {{- range $resources }}
    ---
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- /*
A hook waits for all pods of the release, which may be waiting for their users and topics. There can be such pods in a parent chart, and
under Argo CD, which renders every sync as an install.
*/}}
{{- if or .Release.IsInstall (not .Chart.IsRoot) }}
{{- $pod := include "odradek.applyPod" (set $job "isHook" false) }}
{{- /* A Job is immutable and runs once, so each version has its own name. No password goes into that name. */}}
{{- $version := list .Release.Revision $pod }}
{{- range $resources }}{{ $version = append $version (list .metadata (omit (.spec | default dict) "authentication")) }}{{ end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-add-{{ toJson $version | sha256sum | trunc 8 }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
spec:
  template: {{- $pod | nindent 4 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-apply
  labels: {{- include "odradek.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # Without --wait, the Job runs while the brokers restart.
  backoffLimit: 2
  ttlSecondsAfterFinished: 86400
  template: {{- include "odradek.applyPod" (set $job "isHook" true) | nindent 4 }}
{{- end }}
