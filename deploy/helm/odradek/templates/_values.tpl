{{/*
`helm upgrade --reuse-values` ignores values.yaml and uses the defaults of the installed chart, which lack every newer key.
Templates cannot read values.yaml, so repeat each new key here with its default.
*/}}
{{- define "odradek.addedValues" -}}
imagePullSecrets: []
tls: { secretName: "" }
sasl: { secretName: "" }
schemaRegistry: { enabled: false }
cores: 1
apply: { resources: [], secretName: "" }
http: { enabled: false, config: {}, secretName: "" }
{{- /*
Helm also removes a key that the user sets to null, which is how a security context is turned off. So only the values of
chart 0.2 get the security contexts. They lack keys without which later charts did not render.
*/}}
{{- if not (and (hasKey . "tls") (hasKey . "sasl") (hasKey . "schemaRegistry")) }}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}
{{- end -}}

{{/* Adds the missing keys to .Values. Every template calls this first. */}}
{{- define "odradek.completeValues" -}}
{{- include "odradek.addMissing" (dict "values" .Values "defaults" (include "odradek.addedValues" .Values | fromYaml)) -}}
{{- end -}}

{{/* Unlike merge, this keeps a false, zero or empty value. */}}
{{- define "odradek.addMissing" -}}
{{- range $key, $default := .defaults -}}
{{- if not (hasKey $.values $key) -}}
{{- $_ := set $.values $key $default -}}
{{- else if and (kindIs "map" $default) (kindIs "map" (get $.values $key)) -}}
{{- include "odradek.addMissing" (dict "values" (get $.values $key) "defaults" $default) -}}
{{- end -}}
{{- end -}}
{{- end -}}
