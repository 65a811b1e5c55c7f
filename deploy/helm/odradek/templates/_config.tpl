{{/* What the StatefulSet in Kubernetes looks like, as JSON. Empty for a new release, and in `helm template`. */}}
{{- define "odradek.installed" -}}
{{- $facts := dict -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "odradek.name" .) -}}
  {{- $env := dict -}}
  {{- range .spec.template.spec.containers }}{{ range .env }}{{ $_ := set $env .name .value }}{{ end }}{{ end -}}
  {{- $quorum := $env.KAFKA_CONTROLLER_QUORUM_VOTERS | default $env.KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS | toString -}}
  {{- $facts = dict "replicas" .spec.replicas "voters" (len (splitList "," $quorum)) -}}
  {{- $_ := set $facts "minIsr" $env.KAFKA_MIN_INSYNC_REPLICAS -}}
  {{- $_ := set $facts "size" (first .spec.volumeClaimTemplates).spec.resources.requests.storage -}}
  {{- $_ := set $facts "checksum" (dig "metadata" "annotations" "odradek/pod-checksum" "" .) -}}
{{- end -}}
{{- toJson $facts -}}
{{- end -}}

{{/* Whether the release was installed by chart 0.12 or later. The headless Service records it, so that an upgrade locks out no client. */}}
{{- define "odradek.isClosedByDefault" -}}
{{- $service := lookup "v1" "Service" .Release.Namespace (print (include "odradek.name" .) "-nodes") -}}
{{- if or (not $service) (dig "metadata" "annotations" "odradek/closed-by-default" "" $service) }}true{{ end -}}
{{- end -}}

{{/* The number of controllers. A cluster that is stopped with replicas=0 keeps its quorum. */}}
{{- define "odradek.voterCount" -}}
{{- $replicas := int .Values.replicas -}}
{{- if eq $replicas 0 }}{{ (include "odradek.installed" . | fromJson).voters | default 3 }}{{ else }}{{ ternary 1 3 (lt $replicas 3) }}{{ end -}}
{{- end -}}

{{/* Whether the quorum began with one voter. The headless Service records it, because the StatefulSet is recreated to grow volumes. */}}
{{- define "odradek.hasGrown" -}}
{{- $service := lookup "v1" "Service" .Release.Namespace (print (include "odradek.name" .) "-nodes") -}}
{{- $votersBefore := (include "odradek.installed" . | fromJson).voters | default 3 -}}
{{- if or (dig "metadata" "annotations" "odradek/quorum-has-grown" "" $service) (lt (int $votersBefore) (int (include "odradek.voterCount" .))) }}true{{ end -}}
{{- end -}}

{{/* The settings that all nodes share, as a JSON map of strings. */}}
{{- define "odradek.config" -}}
{{- $name := include "odradek.name" . -}}
{{- $factor := min 3 (int .Values.replicas | default 3) -}}
{{- $minIsr := ternary 2 1 (gt $factor 2) -}}
{{- $config := dict "default.replication.factor" $factor "min.insync.replicas" $minIsr "offsets.topic.replication.factor" $factor -}}
{{- range list "transaction.state.log" "share.coordinator.state.topic" -}}
  {{- $config = merge $config (dict (print . ".replication.factor") $factor (print . ".min.isr") $minIsr) -}}
{{- end -}}
{{- $config = merge $config (dict "odradek.heal.after.ms" 900000 "log.dirs" "/var/lib/kafka/data/logs" "controller.listener.names" "CONTROLLER") -}}

{{- /* Two new voters of three are a majority, and could form an empty cluster. So pods that are added to a single voter only join. */ -}}
{{- $voterCount := int (include "odradek.voterCount" .) -}}
{{- $hasGrown := not (empty (include "odradek.hasGrown" .)) -}}
{{- $voters := list -}}
{{- range until $voterCount -}}
  {{- $voters = append $voters (printf "%s%s-%d.%s:9093" (ternary "" (printf "%d@" (add1 .)) $hasGrown) $name . (include "odradek.domain" $)) -}}
{{- end -}}
{{- $_ := set $config (ternary "controller.quorum.bootstrap.servers" "controller.quorum.voters" $hasGrown) $voters -}}
{{- $_ := set $config "odradek.quorum.dynamic.enable" true -}}

{{- $protocol := include "odradek.protocol" . -}}
{{- if ne $protocol "PLAINTEXT" -}}
  {{- $_ := set $config "listener.security.protocol.map" (printf "CLIENTS:%s,CONTROLLER:%s" $protocol $protocol) -}}
  {{- $_ := set $config "inter.broker.listener.name" "CLIENTS" -}}
{{- end -}}
{{- if .Values.tls.secretName -}}
  {{- $config = merge $config (dict "ssl.keystore.type" "PEM" "ssl.truststore.type" "PEM" "ssl.truststore.location" "/etc/kafka/secrets/ca.crt") -}}
  {{- $_ := set $config "listener.name.controller.ssl.client.auth" "required" -}}
{{- end -}}
{{- if .Values.sasl.secretName -}}
  {{- $config = merge $config (dict "sasl.mechanism.inter.broker.protocol" "PLAIN" "sasl.mechanism.controller.protocol" "PLAIN") -}}
  {{- $_ := set $config "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" -}}
  {{- $_ := set $config "sasl.enabled.mechanisms" "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512" -}}
{{- end -}}

{{- /* The probes need this listener even if metrics are disabled. */ -}}
{{- $_ := set $config "odradek.metrics.listener" (ternary "127.0.0.1:9464" "0.0.0.0:9464" (not .Values.metrics.enabled)) -}}
{{- if .Values.schemaRegistry.enabled }}{{ $_ := set $config "odradek.schema.registry.listener" "0.0.0.0:8081" }}{{ end -}}
{{- if ne (toString (.Values.cores | default 1)) "1" }}{{ $_ := set $config "odradek.cores" .Values.cores }}{{ end -}}
{{- if .Values.http.enabled -}}
  {{- $_ := set $config "odradek.http.listener" "0.0.0.0:8082" -}}
  {{- $_ := set $config "odradek.http.host.names" (printf "%s.%s,%[1]s.%[2]s.svc,%[1]s.%[2]s.svc.cluster.local" $name .Release.Namespace) -}}
  {{- range $setting, $value := .Values.http.config -}}
    {{- if not (kindIs "map" $value) }}{{ $_ := set $config (print "odradek.http." $setting) $value }}{{ end -}}
  {{- end -}}
{{- end -}}

{{- range $setting, $value := .Values.config -}}
  {{- if not (or (kindIs "map" $value) (kindIs "invalid" $value)) }}{{ $_ := set $config $setting $value }}{{ end -}}
{{- end -}}
{{- if .Values.sasl.secretName -}}
  {{- /* The nodes replicate as admin. */ -}}
  {{- $_ := set $config "super.users" (print "User:admin;" (get $config "super.users" | join ";") | splitList ";" | compact | uniq | join ";") -}}
{{- end -}}
{{- include "odradek.stringMap" $config -}}
{{- end -}}
