{{/* The pod of both Jobs in apply.yaml. Takes .root, .isHook and .isOptional. */}}
{{- define "odradek.applyPod" -}}
{{- $secretName := .root.Values.apply.secretName -}}
metadata: {{- include "odradek.podMetadata" (list .root "odradek-apply" dict) | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "odradek.pod" .root | nindent 2 }}
    - { name: apply, configMap: { name: {{ include "odradek.name" .root }}-apply } }
    {{- with $secretName }}
    - { name: passwords, secret: { secretName: {{ . | quote }} } }
    {{- end }}
  containers:
    - name: apply
      {{- include "odradek.jobContainer" .root | nindent 6 }}
        - { name: apply, mountPath: /etc/kafka/apply, readOnly: true }
        {{- if $secretName }}
        - { name: passwords, mountPath: /etc/kafka/passwords, readOnly: true }
        {{- end }}
      args:
        - | {{- include "odradek.applyScript" . | nindent 10 }}
{{- end -}}

{{- define "odradek.applyScript" -}}
{{- $apply := .root.Values.apply -}}
{{- $enforces := or $apply.complete (ternary $apply.enforce (eq (include "odradek.upgradedFrom" .root) "0.6") (kindIs "bool" $apply.enforce)) -}}
{{- /* `helm template` also reports an install, but cannot look up the ConfigMap that every namespace has. */ -}}
{{- $isNew := and .root.Release.IsInstall (lookup "v1" "ConfigMap" .root.Release.Namespace "kube-root-ca.crt") -}}
{{ include "odradek.adminFile" .root }}
{{- /* New topics should be spread over all brokers. A registered broker that is down does not delay the Job. */}}
until [ $SECONDS -ge 180 ] || [ $(odradek node ls -o table --command-config /tmp/client.properties | grep -c ' broker') -ge {{ int .root.Values.replicas }} ]; do
  echo 'Waiting for the brokers to register.'
  sleep 3
done
{{ include "odradek.exitIfUnreachable" (ternary 0 1 (and .isOptional (not $enforces))) }}
file=/etc/kafka/apply/resources.yaml
help=$(odradek apply --help) || exit
apply() { odradek apply "$@" --command-config /tmp/client.properties{{ if $apply.allowLoss }} --allow-loss{{ end }}{{ if $apply.allowDelete }} --allow-delete{{ end }}; }
{{- if and .isHook $enforces }}
{{- /* The second run keeps the record current. */}}
apply $file{{ if $apply.complete }} --complete{{ end }} && { [[ $help != *--last-applied* ]] || apply $file --last-applied chart > /dev/null; } && exit
{{- else }}
if [[ $help != *--last-applied* ]]; then
  echo 'This image cannot tell what the values changed, so only missing resources are created. Raise image.tag, or set apply.enforce=true.'
  apply $file --dry-run | tee /tmp/plan
  [ -s /tmp/plan ] || exit 1
  grep -q '^+ ' /tmp/plan || exit 0
  awk 'NR == FNR { planned["# " $0]; next } /^# / { keeps = $0 in planned || $0 == "# Secret" } keeps' /tmp/plan $file | apply -
  exit
fi
apply $file --last-applied chart{{ if $isNew }} --new-cluster{{ end }}{{ if not .isHook }} --additive{{ end }} && exit
{{- end }}
echo 'In the chart, the flags --allow-loss and --allow-delete are the values apply.allowLoss and apply.allowDelete.'
exit 1
{{- end -}}

{{/* The line with which the plans of the images 0.5 and 0.6 announce that they would create this resource. */}}
{{- define "odradek.planLine" -}}
{{- $spec := .spec | default dict -}}
{{- $prefix := ternary "CN=" "" (hasPrefix "tls" (toString ($spec.authentication).type)) -}}
{{- $name := include "odradek.string" ($spec.topicName | default (.metadata).name) | replace "\n" " " -}}
{{- with get (dict "KafkaTopic" "topic" "KafkaUser" "user" "SchemaRegistrySubject" "subject") (toString .kind) }}+ {{ . }} {{ $prefix }}{{ $name }}{{ else }}{{ .kind }}{{ end -}}
{{- end -}}
