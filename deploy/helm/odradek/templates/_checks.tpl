{{/* Adds each leaf of .values that .known lacks to the map .found, under its path. */}}
{{- define "odradek.findUnknown" -}}
{{- range $key, $value := .values -}}
  {{- $isKnown := hasKey $.known $key -}}
  {{- $below := get $.known $key | default dict -}}
  {{- if and (kindIs "map" $value) (or $below (not $isKnown)) -}}
    {{- include "odradek.findUnknown" (dict "values" $value "known" $below "path" (print $.path $key ".") "found" $.found) -}}
  {{- else if not (or $isKnown (kindIs "invalid" $value)) -}}
    {{- $_ := set $.found (print $.path $key) $value -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Returns the warnings about values without effect as a JSON list. Fails if such a value asks for security or storage. */}}
{{- define "odradek.warnings" -}}
{{- $found := dict -}}
{{- /* A parent chart passes its own `global` values, and the condition `enabled`. */ -}}
{{- $values := ternary .Values (omit .Values "global" "enabled") .Chart.IsRoot -}}
{{- include "odradek.findUnknown" (dict "values" $values "known" (include "odradek.knownValues" . | fromYaml) "path" "" "found" $found) -}}
{{- range $path, $settings := dict "config." .Values.config "http.config." .Values.http.config -}}
  {{- range $key, $value := $settings -}}
    {{- if or (kindIs "map" $value) (has (print $path $key) (list "config.node.id" "config.process.roles" "config.listeners" "config.advertised.listeners")) -}}
      {{- include "odradek.findUnknown" (dict "values" (dict $key $value) "known" dict "path" $path "found" $found) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- $security := "sasl|ssl|tls|auth|acl|secur|secret|passw|credential|cert|crypt|kerberos|scram|jaas|keystore|truststore|users|login|networkpolic" -}}
{{- $storage := "storage|persist|volume|pvc|disk|retention|^[^.]+\\.size$" -}}
{{- $warnings := list -}}
{{- $errors := list -}}
{{- range $path, $value := $found -}}
  {{- $text := printf "%s has no effect, because the chart has no such value." $path -}}
  {{- if regexMatch "^(http\\.)?config\\." $path -}}
    {{- $text = printf "%s has no effect. A setting is one key, so escape its dots in --set (config.log\\\\.retention\\\\.hours). The chart sets node ids, roles and listeners itself." $path -}}
  {{- end -}}
  {{- /* A list or a block of properties has keys of its own, as in listeners: [{ tls: true }]. */ -}}
  {{- $content := regexReplaceAll `"[^"]*":(false|null|""|\[\]|\{\})` (toJson $value) "" -}}
  {{- $keys := append (regexFindAll `[\w.-]+(":|=)` $content -1) $path | join "\n" | lower -}}
  {{- $isCritical := or (regexMatch (print "(?m)" $security "|" $storage) $keys) (regexMatch "SASL|SSL|TLS" (toJson $value)) -}}
  {{- $isSatisfied := get (dict "sasl.enabled" $.Values.sasl.secretName "tls.enabled" $.Values.tls.secretName "persistence.enabled" true) $path -}}
  {{- if and $isCritical $value (not $isSatisfied) }}{{ $errors = append $errors $text }}{{ else }}{{ $warnings = append $warnings $text }}{{ end -}}
{{- end -}}
{{- if $errors -}}
  {{- fail (printf "\n%s\nConfigure security with sasl.secretName and tls.secretName, and storage with storage.size and storage.className. `helm show values` lists all values. To clear a reused value, add --set NAME=null." (join "\n" $errors)) -}}
{{- end -}}

{{- range .Values.apply.resources -}}
  {{- if include "odradek.lacksService" (list $ .) -}}
    {{- $warnings = append $warnings (printf "apply.resources: the %s %v is skipped, because this release does not run the service for it." .kind (dig "metadata" "name" "" .)) -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.serviceAccount.annotations (not (include "odradek.createsServiceAccount" .)) -}}
  {{- $warnings = append $warnings "serviceAccount.annotations has no effect without serviceAccount.create." -}}
{{- end -}}
{{- if include "odradek.isImage05" . -}}
  {{- $warnings = append $warnings (printf "image.tag=%v keeps the brokers on release 0.5, so upgrades are not checked and readiness does not wait for replicas. Set image.tag=%s to upgrade them." .Values.image.tag .Chart.AppVersion) -}}
{{- end -}}
{{- toJson $warnings -}}
{{- end -}}

{{/* Takes the root context and an entry of apply.resources. */}}
{{- define "odradek.lacksService" -}}
{{- $kind := toString (last .).kind -}}
{{- if or (eq $kind "KafkaConnector") (and (eq $kind "SchemaRegistrySubject") (not (first .).Values.schemaRegistry.enabled)) }}true{{ end -}}
{{- end -}}

{{/* Fails for a change that cannot work, however healthy the cluster is. */}}
{{- define "odradek.checkChange" -}}
{{- /* Images up to 0.4 cannot run under this chart. Only a release's own tag identifies one. */ -}}
{{- $tag := toString .Values.image.tag -}}
{{- if regexMatch "^v?0\\.[1-4](\\.0)?$" $tag -}}
  {{- fail (printf "image.tag=%s is older than this chart, and its pods would never become ready. Set image.tag=%s, or use the chart of that release. If the tag is your own number for a current image, append the digest: %[1]s@sha256:DIGEST." $tag .Chart.AppVersion) -}}
{{- end -}}
{{- if and .Values.http.enabled (not (or .Values.sasl.secretName .Values.http.config .Values.http.secretName)) -}}
  {{- fail "http.enabled needs sasl.secretName, or token.key.NAME or allow.anonymous in http.config" -}}
{{- end -}}
{{- with include "odradek.installed" . | fromJson -}}
  {{- if gt (int .voters) (int (include "odradek.voterCount" $)) -}}
    {{- fail (printf "replicas=%v would break the metadata quorum, whose voters are the first three pods. Keep at least 3 replicas. For a smaller cluster, install a new release and copy the data with odradek backup or odradek mirror." $.Values.replicas) -}}
  {{- end -}}

  {{- $size := include "odradek.string" $.Values.storage.size -}}
  {{- $growth := subf (include "odradek.quantity" $size) (include "odradek.quantity" .size) -}}
  {{- if le $growth -1.0 -}}
    {{- fail (printf "Kubernetes cannot shrink a volume. Set storage.size=%s." .size) -}}
  {{- else if ge $growth 1.0 -}}
    {{- $name := include "odradek.name" $ -}}
    {{- $lines := list "Kubernetes cannot resize volumes through a StatefulSet. Run these commands, which restart no pod, and repeat the upgrade:" -}}
    {{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $size))) | toJson -}}
    {{- range until (int .replicas) -}}
      {{- $lines = append $lines (printf "  kubectl patch --namespace %s pvc data-%s-%d --patch '%s'" $.Release.Namespace $name . $patch) -}}
    {{- end -}}
    {{- fail (append $lines (printf "  kubectl delete --namespace %s statefulset %s --cascade=orphan" $.Release.Namespace $name) | join "\n") -}}
  {{- end -}}
{{- end -}}
{{- end -}}
