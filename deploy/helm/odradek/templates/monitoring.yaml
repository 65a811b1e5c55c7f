{{- /* Objects for the Prometheus Operator, derived from the files in prometheus/. */ -}}
{{- include "odradek.completeValues" . -}}
{{- $name := include "odradek.name" . -}}
{{- $metrics := .Values.metrics -}}
{{- $labels := include "odradek.stringMap" (merge (include "odradek.labels" . | fromYaml) ($metrics.labels | default dict)) -}}
{{- if $metrics.podMonitor.enabled }}
{{- if not $metrics.enabled }}{{ fail "metrics.podMonitor.enabled needs metrics.enabled, which opens the port that Prometheus scrapes." }}{{ end }}
{{- $scrape := .Files.Get "prometheus/prometheus.yml" | replace "source_labels" "sourceLabels" | replace "target_label" "targetLabel" | fromYaml }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  selector:
    matchLabels: {{- include "odradek.labels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        - { targetLabel: kafka_cluster, replacement: {{ $name | quote }} }
        - { targetLabel: strimzi_io_cluster, replacement: {{ $name | quote }} }
        - { targetLabel: strimzi_io_name, replacement: "{{ $name }}-kafka" }
        - { sourceLabels: [__meta_kubernetes_pod_name], targetLabel: kubernetes_pod_name }
        - { targetLabel: container, replacement: kafka }
      metricRelabelings: {{- toYaml (first $scrape.scrape_configs).metric_relabel_configs | nindent 8 }}
{{- end }}
{{- if $metrics.prometheusRule.enabled }}
{{- if not $metrics.podMonitor.enabled }}{{ fail "metrics.prometheusRule.enabled needs metrics.podMonitor.enabled, which adds the labels that the rules select." }}{{ end }}
{{- $selector := printf "namespace=%q,kafka_cluster=%q" .Release.Namespace $name }}
{{- $alerts := .Files.Get "prometheus/alerts.yml" | replace "kafka_cluster!=\"\"" $selector | fromYaml }}
{{- with $base := $metrics.prometheusRule.runbookBaseUrl }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- $_ := set .annotations "runbook_url" (printf "%s/%s" (trimSuffix "/" $base) .annotations.runbook) }}
{{- end }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  groups:
    {{- /* The chart runs no Connect workers. */}}
    {{- range $alerts.groups }}
    {{- if ne .name "odradek-connect" }}{{ toYaml (list .) | nindent 4 }}{{ end }}
    {{- end }}
{{- end }}
