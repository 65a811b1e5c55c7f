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

{{/*
Ignoring a request for security or storage would leave a cluster open or too small. An unknown value is such a request if it has one of
these keys, and lies in a section of this chart or in one of these sections of other Kafka charts. Keys are lowercase here.
*/}}
{{- define "odradek.criticalKeys" -}}
sections: [auth, authentication, authorization, broker, controller, extraConfig, kafka, listeners, networkPolicy, persistence, pools, security, ssl]
keys: [auth, authentication, authorization, authorizer, existingsecret, networkpolicy, password, persistence, sasl, secretname, security, ssl, storage, tls, users]
{{- end -}}

{{/* Returns the warnings about values without effect as a JSON list. Fails if such a value asks for security or storage. */}}
{{- define "odradek.warnings" -}}
{{- $found := dict -}}
{{- /* A parent chart passes its own `global` values, and the condition `enabled`. */ -}}
{{- $values := ternary .Values (omit .Values "global" "enabled") .Chart.IsRoot -}}
{{- $known := include "odradek.knownValues" . | fromYaml -}}
{{- /* A key that holds a YAML anchor takes effect through its aliases. */ -}}
{{- range $key, $value := $values -}}
  {{- $isAliased := and (has (kindOf $value) (list "map" "slice")) (contains (toJson $value) (toJson $.Values.apply.resources)) -}}
  {{- range list $.Values.sasl $.Values.tls $.Values.storage -}}
    {{- $isAliased = or $isAliased (and $value (kindIs "map" $value) (kindIs "map" .) (deepEqual . (mergeOverwrite (deepCopy .) $value))) -}}
  {{- end -}}
  {{- if or (hasPrefix "x-" $key) (and $isAliased (not (hasKey $known $key))) }}{{ $values = omit $values $key }}{{ end -}}
{{- end -}}
{{- include "odradek.findUnknown" (dict "values" $values "known" $known "path" "" "found" $found) -}}
{{- range $path, $settings := dict "config." .Values.config "http.config." .Values.http.config -}}
  {{- range $key, $value := $settings -}}
    {{- if or (kindIs "map" $value) (has (print $path $key) (list "config.node.id" "config.process.roles" "config.listeners" "config.advertised.listeners")) -}}
      {{- include "odradek.findUnknown" (dict "values" (dict $key $value) "known" dict "path" $path "found" $found) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- $critical := include "odradek.criticalKeys" . | fromYaml -}}
{{- $warnings := list -}}
{{- $errors := list -}}
{{- range $path, $value := $found -}}
  {{- $text := printf "%s has no effect, because the chart has no such value." $path -}}
  {{- if regexMatch "^(http\\.)?config\\." $path -}}
    {{- $text = printf "%s has no effect. A setting is one key, so escape its dots in --set (config.log\\\\.retention\\\\.hours). The chart sets node ids, roles and listeners itself." $path -}}
  {{- end -}}
  {{- /* A list or a block of properties has keys of its own, as in listeners: [{ tls: true }]. */ -}}
  {{- $content := regexReplaceAll `"[^"]*":(false|null|""|\[\]|\{\})` (toJson $value) "" -}}
  {{- $keys := regexSplit `[.":=]` (append (regexFindAll `[\w.-]+(":|=)` $content -1) $path | join "." | lower) -1 -}}
  {{- $section := splitList "." $path | first -}}
  {{- $hasCriticalKey := has (toString $value) (list "SSL" "SASL_SSL" "SASL_PLAINTEXT") -}}
  {{- range $keys }}{{ $hasCriticalKey = or $hasCriticalKey (has . $critical.keys) (and (eq $section "config") (eq . "retention")) }}{{ end -}}
  {{- $isCritical := and $hasCriticalKey (or (hasKey $known $section) (has $section $critical.sections)) -}}
  {{- $isSatisfied := get (dict "sasl.enabled" $.Values.sasl.secretName "tls.enabled" $.Values.tls.secretName "persistence.enabled" true) $path -}}
  {{- if and $isCritical $value (not $isSatisfied) }}{{ $errors = append $errors $text }}{{ else }}{{ $warnings = append $warnings $text }}{{ end -}}
{{- end -}}
{{- if $errors -}}
  {{- fail (printf "\n%s\nConfigure security with sasl.secretName and tls.secretName, and storage with storage.size and storage.className. `helm show values` lists all values. To clear a reused value, add --set NAME=null.%s" (join "\n" $errors) (prepend $warnings "" | join "\nWARNING: ")) -}}
{{- end -}}

{{- range .Values.apply.resources -}}
  {{- if include "odradek.lacksService" (list $ .) -}}
    {{- $warnings = append $warnings (printf "apply.resources: the %s %v is skipped, because this release does not run the service for it." .kind (dig "metadata" "name" "" .)) -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.serviceAccount.annotations (not (include "odradek.createsServiceAccount" .)) -}}
  {{- $warnings = append $warnings "serviceAccount.annotations has no effect without serviceAccount.create." -}}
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
