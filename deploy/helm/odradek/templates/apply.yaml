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
  template:
    metadata: {{- include "odradek.podMetadata" (list . "odradek-apply" dict) | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "odradek.pod" . | nindent 6 }}
        - { name: apply, configMap: { name: {{ $name }}-apply } }
        {{- with $apply.secretName }}
        - { name: passwords, secret: { secretName: {{ . | quote }} } }
        {{- end }}
      containers:
        - name: apply
          {{- include "odradek.jobContainer" . | nindent 10 }}
            - { name: apply, mountPath: /etc/kafka/apply, readOnly: true }
            {{- if $apply.secretName }}
            - { name: passwords, mountPath: /etc/kafka/passwords, readOnly: true }
            {{- end }}
          args:
            - |
              {{- include "odradek.adminFile" . | nindent 14 }}
              {{- /* New topics should be spread over all brokers. A registered broker that is down does not delay the Job. */}}
              until [ $SECONDS -ge 180 ] || [ $(odradek node ls -o table --command-config /tmp/client.properties | grep -c ' broker') -ge {{ $replicas }} ]; do
                echo 'Waiting for the brokers to register.'
                sleep 3
              done
              odradek apply /etc/kafka/apply/resources.yaml --command-config /tmp/client.properties
                {{- if $apply.complete }} --complete{{ end }}
                {{- if $apply.allowLoss }} --allow-loss{{ end }}
                {{- if $apply.allowDelete }} --allow-delete{{ end }} && exit
              echo 'In the chart, the flags --allow-loss and --allow-delete are the values apply.allowLoss and apply.allowDelete.'
              exit 1
{{- end }}
