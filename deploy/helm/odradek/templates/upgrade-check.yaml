{{- include "odradek.completeValues" . -}}
{{- $check := .Values.upgradeCheck -}}
{{- $replicas := int .Values.replicas -}}
{{- /* Argo CD renders every sync as an install, and would run this hook before the cluster exists. */ -}}
{{- $isNeeded := and .Release.IsUpgrade $replicas $check.enabled (ne (int $check.skipRevision) .Release.Revision) -}}
{{- $addsVoters := false -}}
{{- with include "odradek.installed" . | fromJson -}}
  {{- $stopsPods := or (lt $replicas (int .replicas)) (ne .checksum (include "odradek.nodePod" $ | sha256sum)) -}}
  {{- $isNeeded = and $isNeeded .replicas $stopsPods -}}
  {{- $addsVoters = lt (int .voters) (int (include "odradek.voterCount" $)) -}}
{{- end -}}
{{- if $isNeeded }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "odradek.name" . }}-check
  labels: {{- include "odradek.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata: {{- include "odradek.podMetadata" (list . "odradek-check" dict) | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "odradek.pod" . | nindent 6 }}
      containers:
        - name: check
          {{- include "odradek.jobContainer" . | nindent 10 }}
          args:
            - |
              {{- include "odradek.checkImage" . | nindent 14 }}
              {{- include "odradek.adminFile" . | nindent 14 }}
              odradek cluster may-upgrade --nodes {{ $replicas }}{{ if $addsVoters }} --voters 3{{ end }} --wait {{ int $check.waitSeconds }} --command-config /tmp/client.properties |
                sed -e 's,^  \(odradek .*\),  {{ include "odradek.exec" . }} \1 -b {{ include "odradek.access" . }},' \
                  -e 's,^  \(kafka-features\),  {{ include "odradek.exec" . }} \1 --bootstrap-server {{ include "odradek.access" . }},'
              case ${PIPESTATUS[0]} in
                0) exit ;;
                2) ;;
                *)
                  echo 'The cluster could not be checked. TLS and SASL cannot be switched on or off in a rolling update.'
                  echo 'If you replaced the password or the CA, restore the old one. First roll out the new one as alternatePassword, or as a second certificate in ca.crt.' ;;
              esac
              echo 'The upgrade was stopped, and nothing was changed.'
              echo 'If this upgrade is the repair, repeat it with --set upgradeCheck.skipRevision={{ add1 .Release.Revision }} (the next revision in helm history), and then delete the broken pods.'
              exit 1
{{- end }}
