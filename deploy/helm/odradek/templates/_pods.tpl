{{/* Takes the root context, the value of the name label, and default annotations. */}}
{{- define "odradek.podMetadata" -}}
{{- $root := first . -}}
{{- $labels := dict "app.kubernetes.io/name" (index . 1) "app.kubernetes.io/instance" $root.Release.Name -}}
labels: {{ include "odradek.stringMap" (merge $labels ($root.Values.podLabels | default dict)) }}
annotations: {{ include "odradek.stringMap" (mergeOverwrite (last .) ($root.Values.podAnnotations | default dict)) }}
{{- end -}}

{{/* The fields that all pods share. The caller may append volumes. */}}
{{- define "odradek.pod" -}}
automountServiceAccountToken: false
{{- /* Kubernetes would describe a Service named kafka in KAFKA_* variables, which a node reads as settings. */}}
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "imagePullSecrets" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ include "odradek.stringMap" . }}
{{- end }}
{{- /* An account that the chart creates does not exist yet during the upgrade check, so only the brokers use it. */}}
{{- if and .Values.serviceAccount.name (not .Values.serviceAccount.create) }}
serviceAccountName: {{ .Values.serviceAccount.name | quote }}
{{- end }}
volumes:
  - { name: tmp, emptyDir: {} }
  {{- with .Values.tls.secretName }}
  - { name: authority, secret: { secretName: {{ . | quote }}, items: [{ key: ca.crt, path: ca.crt }] } }
  {{- end }}
{{- end -}}

{{- define "odradek.createsServiceAccount" -}}
{{- if or .Values.serviceAccount.create (and .Values.rack.enabled (not .Values.serviceAccount.name)) }}true{{ end -}}
{{- end -}}

{{- define "odradek.container" -}}
image: {{ include "odradek.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
{{- end -}}

{{- define "odradek.mounts" -}}
- { name: tmp, mountPath: /tmp }
{{- if .Values.tls.secretName }}
- { name: authority, mountPath: /etc/kafka/secrets, readOnly: true }
{{- end }}
{{- end -}}

{{/* Commands that write /tmp/client.properties, without credentials. */}}
{{- define "odradek.clientFile" -}}
(umask 077 && echo security.protocol={{ include "odradek.protocol" . }} > /tmp/client.properties)
{{- if .Values.tls.secretName }}
printf '%s\n' ssl.truststore.type=PEM ssl.truststore.location=/etc/kafka/secrets/ca.crt >> /tmp/client.properties
{{- end }}
{{- if .Values.schemaRegistry.enabled }}
echo schema.registry.url=http{{ if .Values.tls.secretName }}s{{ end }}://{{ include "odradek.name" . }}.{{ .Release.Namespace }}.svc:8081 >> /tmp/client.properties
{{- if .Values.sasl.secretName }}
echo basic.auth.credentials.source=SASL_INHERIT >> /tmp/client.properties
{{- end }}
{{- end }}
{{- end -}}

{{/* The same with the admin's credentials. `escape` drops line breaks, which a Secret created from a file often ends with. */}}
{{- define "odradek.adminFile" -}}
{{ include "odradek.clientFile" . }}
{{- if .Values.sasl.secretName }}
escape() { printf %s "$1" | tr -d '\r\n' | sed 's/["\\]/\\&/g'; }
password=$(escape "$ADMIN_PASSWORD")
[ -n "$password" ] || { echo 'The password in the Secret {{ .Values.sasl.secretName }} is empty.'; exit 1; }
login="org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"$password\""
printf 'sasl.mechanism=PLAIN\nsasl.jaas.config=%s;\n' "$login" | sed 's/\\/&&/g' >> /tmp/client.properties
{{- end }}
{{- end -}}

{{/* Commands that end a Job with the given exit code if it can connect to no broker. */}}
{{- define "odradek.exitIfUnreachable" -}}
connects() { for broker in ${ODRADEK_BROKERS//,/ }; do timeout 5 bash -c "exec 3<>/dev/tcp/${broker/://}" && return; done; }
if ! connects; then
  echo 'This Job did nothing, because it cannot reach any broker. A NetworkPolicy must admit the pods whose app.kubernetes.io/name is odradek-check or odradek-apply.'
  exit 1
fi
{{- end -}}

{{/* Asks the image for its version, because a tag can be any name. */}}
{{- define "odradek.checkImage" -}}
version=$(odradek --version) || exit
case $version in 'odradek 0.'[0-9].* | 'odradek 0.1'[01].*)
  echo "The image has $version, but this chart needs 0.12 or later. Raise image.tag, or remove it."
  exit 1
esac
{{- end -}}

{{/* The fields that the containers of all Jobs share. The caller may append volume mounts. */}}
{{- define "odradek.jobContainer" -}}
{{ include "odradek.container" . }}
resources: {{- toYaml .Values.jobs.resources | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
command: [bash, -c]
env:
  - { name: ODRADEK_BROKERS, value: {{ include "odradek.bootstrap" . | quote }} }
  {{- with .Values.sasl.secretName }}
  - { name: ADMIN_PASSWORD, valueFrom: { secretKeyRef: { name: {{ . | quote }}, key: password } } }
  {{- end }}
volumeMounts: {{- include "odradek.mounts" . | nindent 2 }}
{{- end -}}

{{/* The brokers' resources with each "auto" resolved. An automatic value never puts a request above its limit. */}}
{{- define "odradek.resources" -}}
{{- $resources := deepCopy (pick (.Values.resources | default dict) "requests" "limits" "claims") -}}
{{- $requests := $resources.requests | default dict -}}
{{- $limits := $resources.limits | default dict -}}
{{- $cores := .Values.cores -}}
{{- if eq (toString $cores) "all" }}{{ $cores = include "odradek.quantity" ($limits.cpu | default 1) | ceil }}{{ end -}}
{{- $cores = max 1 (int $cores) -}}
{{- range $name, $auto := dict "cpu" (printf "%dm" (mul 250 $cores)) "memory" (printf "%dMi" (mul 512 (add1 $cores))) -}}
  {{- $amount := include "odradek.quantity" $auto | float64 -}}
  {{- $request := get $requests $name -}}
  {{- if eq (toString (get $limits $name)) "auto" -}}
    {{- $_ := set $limits $name (ternary $request $auto (gt (include "odradek.quantity" $request | float64) $amount)) -}}
  {{- end -}}
  {{- if eq (toString $request) "auto" -}}
    {{- $auto = ternary (printf "%dMi" (mul 256 $cores)) (printf "%dm" (mul 250 $cores)) (eq $name "memory") -}}
    {{- $amount = include "odradek.quantity" $auto | float64 -}}
    {{- $limit := get $limits $name | default $auto -}}
    {{- $_ := set $requests $name (ternary $limit $auto (lt (include "odradek.quantity" $limit | float64) $amount)) -}}
  {{- end -}}
{{- end -}}
{{- toYaml $resources -}}
{{- end -}}
