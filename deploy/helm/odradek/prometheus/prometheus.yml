# A Prometheus configuration for Odradek. Replace the targets and their labels, and keep alerts.yml beside this file.
# Each target is the address in a process's odradek.metrics.listener. For another cluster, add an entry to static_configs.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # Every broker and every controller.
  - job_name: odradek
    static_configs:
      - targets: ["kafka-1:9464", "kafka-2:9464", "kafka-3:9464"]
        labels: { namespace: default, kafka_cluster: main }
    # Strimzi's dashboards select nodes by these labels.
    relabel_configs:
      - { source_labels: [kafka_cluster], target_label: strimzi_io_cluster }
      - { source_labels: [kafka_cluster], target_label: strimzi_io_name, replacement: "${1}-kafka" }
      - { source_labels: [kafka_cluster, __address__], separator: "-", target_label: kubernetes_pod_name }
      - { target_label: container, replacement: kafka }
    metric_relabel_configs:
      # kafka_exporter reports a whole cluster as one instance, whereas each node reports its own partitions and groups.
      # Without the labels of the node, these series also continue when a leader or coordinator changes.
      - source_labels: [__name__, kafka_cluster]
        regex: (?:kafka_topic_partition.*|kafka_consumergroup_.*|kafka_brokers);(.+)
        target_label: instance
      - source_labels: [__name__]
        regex: &exporter kafka_topic_partition.*|kafka_consumergroup_.*|kafka_brokers
        target_label: kubernetes_pod_name
        replacement: ""
      - { source_labels: [__name__], regex: *exporter, target_label: pod, replacement: "" }
      - { source_labels: [__name__], regex: *exporter, target_label: broker_id, replacement: "" }
      # Alerts for JVMs select the heap by this label.
      - { source_labels: [__name__], regex: jvm_memory_.*, target_label: area, replacement: heap }

  # Connect workers and MirrorMaker processes. Remove the entries that you do not need.
  # Strimzi's dashboards select them by their kind, and by a name for each group of workers.
  - job_name: odradek-connect
    static_configs:
      - targets: ["connect-1:9404"]
        labels: { namespace: default, kafka_cluster: main, strimzi_io_kind: KafkaConnect, strimzi_io_cluster: connect }
      - targets: ["mirror-1:9404"]
        labels:
          { namespace: default, kafka_cluster: main, strimzi_io_kind: KafkaMirrorMaker2, strimzi_io_cluster: mirror }
    relabel_configs:
      - { source_labels: [__address__], target_label: kubernetes_pod_name }
    metric_relabel_configs:
      - { source_labels: [__name__], regex: jvm_memory_.*, target_label: area, replacement: heap }
