{{/* The pod of both Jobs in apply.yaml. Takes .root and .isHook. */}}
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
{{- $enforces := or $apply.complete (eq (toString $apply.enforce) "true") -}}
{{- /* `helm template` also reports an install, but cannot look up the ConfigMap that every namespace has. */ -}}
{{- $isNew := and .root.Release.IsInstall (lookup "v1" "ConfigMap" .root.Release.Namespace "kube-root-ca.crt") -}}
{{ include "odradek.checkImage" . }}
{{ include "odradek.adminFile" .root }}
{{- /* New topics should be spread over all brokers. A registered broker that is down does not delay the Job. */}}
until [ $SECONDS -ge 180 ] || [ $(odradek node ls -o table --command-config /tmp/client.properties | grep -c ' broker') -ge {{ int .root.Values.replicas }} ]; do
  echo 'Waiting for the brokers to register.'
  sleep 3
done
{{ include "odradek.exitIfUnreachable" . }}
file=/etc/kafka/apply/resources.yaml
apply() { odradek apply "$@" --command-config /tmp/client.properties{{ if $apply.allowLoss }} --allow-loss{{ end }}{{ if $apply.allowDelete }} --allow-delete{{ end }}; }
{{- if and .isHook $enforces }}
{{- /* The second run keeps the record current. */}}
apply $file{{ if $apply.complete }} --complete{{ end }} && apply $file --last-applied chart > /dev/null && exit
{{- else }}
apply $file --last-applied chart{{ if $isNew }} --new-cluster{{ end }}{{ if not .isHook }} --additive{{ end }} && exit
{{- end }}
echo 'In the chart, the flags --allow-loss and --allow-delete are the values apply.allowLoss and apply.allowDelete.'
exit 1
{{- end -}}
