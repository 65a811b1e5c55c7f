# Alert rules for Odradek. They cover the targets that have the label kafka_cluster, which prometheus.yml sets.
# The annotation "runbook" is the section of the manual that explains what to do. "runbook_url" is that section in the
# globally installed package. If you host a copy of the manual, replace the part before "docs/" with its URL.
# The Helm chart narrows each rule to its own cluster by replacing the selector on kafka_cluster.
groups:
  - name: odradek-cluster
    rules:
      # Only the active controller is certain to have current metadata.
      - alert: KafkaPartitionsOffline
        expr: |-
          max by (namespace, kafka_cluster) (
            kafka_controller_kafkacontroller_offlinepartitionscount{kafka_cluster!=""} > 0
            and kafka_controller_kafkacontroller_activecontrollercount{kafka_cluster!=""} == 1
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Partitions of {{ $labels.kafka_cluster }} have no leader."
          runbook: docs/operate/runbook.md#partitions-without-leader
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#partitions-without-leader

      - alert: KafkaPartitionsUnderMinIsr
        expr: sum by (namespace, kafka_cluster) (kafka_server_replicamanager_underminisrpartitioncount{kafka_cluster!=""}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Partitions of {{ $labels.kafka_cluster }} reject writes with acks=all, because too few replicas are in sync."
          runbook: docs/operate/runbook.md#partitions-under-min-isr
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#partitions-under-min-isr

      # The second operand covers a cluster in which only brokers are left.
      - alert: KafkaNoSingleActiveController
        expr: |-
          (
            sum by (namespace, kafka_cluster) (kafka_controller_kafkacontroller_activecontrollercount{kafka_cluster!=""})
            or 0 * count by (namespace, kafka_cluster) (kafka_server_kafkaserver_brokerstate{kafka_cluster!=""})
          ) != 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.kafka_cluster }} has {{ $value }} active controllers instead of one."
          runbook: docs/operate/runbook.md#voters-without-majority
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#voters-without-majority

      - alert: KafkaLogDirectoryOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount{kafka_cluster!=""} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A log directory of {{ $labels.instance }} is offline."
          runbook: docs/operate/runbook.md#log-directories-offline
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#log-directories-offline

      # The brokers of a node with several cores share its disks, so these alerts are aggregated by node.
      - alert: KafkaDiskFull
        expr: max without (broker_id, logDirectory) (odradek_log_directory_full{kafka_cluster!=""}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A disk of {{ $labels.instance }} is full, and accepts no records."
          runbook: docs/operate/runbook.md#disks-full
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#disks-full

      - alert: KafkaDiskHanging
        expr: |-
          max without (broker_id, logDirectory) (
            odradek_log_directory_stalled{kafka_cluster!=""} == 1 or odradek_log_directory_space_age_seconds{kafka_cluster!=""} > 30
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A disk of {{ $labels.instance }} does not respond."
          runbook: docs/operate/runbook.md#log-directories-hanging
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#log-directories-hanging

      - alert: KafkaDiskNearlyFull
        expr: |-
          min without (broker_id, logDirectory) (
            odradek_log_directory_free_bytes{kafka_cluster!=""} < 20 * 2^30 < odradek_log_directory_size_bytes{kafka_cluster!=""} / 10
            unless odradek_log_directory_full{kafka_cluster!=""} == 1
          )
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A disk of {{ $labels.instance }} has only {{ $value | humanize1024 }}B of free space."
          runbook: docs/operate/runbook.md#disks-nearly-full
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#disks-nearly-full

      # If the leader reports the records, its followers' reports are left out. Only a leader has a replica count.
      - alert: KafkaRecordsWithoutCopy
        expr: |-
          sum without (broker_id, topic, partition, offsets) (
            (odradek_offsets_without_copy{kafka_cluster!=""} and ignoring (offsets) kafka_cluster_partition_replicascount{kafka_cluster!=""} > 0)
            or on (namespace, kafka_cluster, topic, partition) odradek_offsets_without_copy{kafka_cluster!=""}
            or odradek_remote_offsets_without_copy{kafka_cluster!=""}
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} offsets on {{ $labels.instance }} are corrupt or missing, and have no intact copy."
          runbook: docs/operate/runbook.md#records-without-copy
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#records-without-copy

      # Every node reports the election. The alert ends ten minutes after Prometheus has first seen it.
      - alert: KafkaUncleanLeaderElection
        expr: |-
          min by (namespace, kafka_cluster) (odradek_unclean_election_age_seconds{kafka_cluster!=""}) < 3600
          unless min by (namespace, kafka_cluster) (odradek_unclean_election_age_seconds{kafka_cluster!=""})
          > min by (namespace, kafka_cluster) (odradek_unclean_election_age_seconds{kafka_cluster!=""} offset 10m)
        labels: { severity: critical }
        annotations:
          summary: "An unclean leader election in {{ $labels.kafka_cluster }} may have lost records."
          runbook: docs/operate/runbook.md#an-unclean-election-may-have-lost-records
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#an-unclean-election-may-have-lost-records

      - alert: KafkaControllerVoteMissing
        expr: odradek_controller_vote_missing{kafka_cluster!=""} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The controller {{ $labels.instance }} cannot vote, so the quorum tolerates one failure fewer."
          runbook: docs/operate/runbook.md#voters-replaced
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#voters-replaced

      # Compared with the active controller, because the log of an idle cluster may be old on all nodes.
      - alert: KafkaControllerBehind
        expr: |-
          kafka_controller_kafkacontroller_lastappliedrecordlagms{kafka_cluster!=""}
          - on (namespace, kafka_cluster) group_left () min by (namespace, kafka_cluster) (
            kafka_controller_kafkacontroller_lastappliedrecordlagms{kafka_cluster!=""}
            and kafka_controller_kafkacontroller_activecontrollercount{kafka_cluster!=""} == 1
          ) > 30000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The controller {{ $labels.instance }} does not keep up with the metadata log."
          runbook: docs/operate/runbook.md#voters-behind
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#voters-behind

      # A broker that is cut off does not learn that it is fenced, so the active controller's view counts too.
      - alert: KafkaBrokerFenced
        expr: |-
          max without (id, address) (
            kafka_server_kafkaserver_brokerstate{kafka_cluster!=""} < 3
            or kafka_broker_info{kafka_cluster!=""} and on (namespace, kafka_cluster, id) label_replace(
              kafka_controller_kafkacontroller_brokerregistrationstate{kafka_cluster!=""} == 10
              and ignoring (broker) kafka_controller_kafkacontroller_activecontrollercount{kafka_cluster!=""} == 1,
              "id", "$1", "broker", "(.+)"
            )
          )
          unless on (namespace, kafka_cluster, instance) odradek_log_directory_stalled{kafka_cluster!=""} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A broker of {{ $labels.instance }} is running, but is fenced."
          runbook: docs/operate/runbook.md#brokers-fenced
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#brokers-fenced

      - alert: KafkaBrokerLinkBroken
        expr: |-
          odradek_peer_unreachable{kafka_cluster!=""} == 1
          unless ignoring (peer) kafka_server_kafkaserver_brokerstate{kafka_cluster!=""} < 3
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot connect to broker {{ $labels.peer }}, which blocks replication and transactions between them."
          runbook: docs/operate/runbook.md#a-link-between-brokers-is-broken
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#a-link-between-brokers-is-broken

      - alert: KafkaTieredStorageHeldUp
        expr: sum without (broker_id) (odradek_remote_held_up_partitions{kafka_cluster!=""}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot upload to the remote store or delete from it, so its disks fill up."
          runbook: docs/operate/runbook.md#tiered-storage-held-up
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#tiered-storage-held-up

      # The node decides, because the warning period depends on the lifetime of the certificate.
      - alert: KafkaCertificateExpiring
        expr: max without (broker_id, listener) (odradek_certificate_expiring{kafka_cluster!=""}) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A certificate of {{ $labels.instance }} has expired or expires soon."
          runbook: docs/operate/runbook.md#certificate-expiry
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#certificate-expiry

      # Evaluated for each leader, so that the restarts of a rolling upgrade do not add up.
      - alert: KafkaPartitionsUnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions{kafka_cluster!=""} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Partitions that {{ $labels.instance }} leads have replicas that are out of sync."
          runbook: docs/operate/runbook.md#partitions-under-replicated
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#partitions-under-replicated

      - alert: KafkaTransactionsHanging
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount{kafka_cluster!=""} > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A hanging transaction blocks read_committed consumers on {{ $labels.instance }}."
          runbook: docs/operate/runbook.md#transactions-hanging
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#transactions-hanging

      # The lowest recent lag must exceed the highest earlier lag, so a lag that only fluctuates raises no alert.
      - alert: KafkaConsumerLagGrowing
        expr: |-
          min_over_time(kafka_consumergroup_lag_sum{kafka_cluster!=""}[5m])
          > max_over_time(kafka_consumergroup_lag_sum{kafka_cluster!=""}[5m] offset 10m)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The lag of the group {{ $labels.consumergroup }} keeps growing."
          runbook: docs/operate/runbook.md#groups-stuck
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#groups-stuck

      # A series without a history is compared with 0, because it can appear with its topic's first dead letter.
      - alert: KafkaDeadLetters
        expr: |-
          count by (namespace, kafka_cluster, topic) (
            max by (namespace, kafka_cluster, topic, partition) (odradek_dead_letters_end_offset{kafka_cluster!=""})
            > (
              max by (namespace, kafka_cluster, topic, partition) (max_over_time(odradek_dead_letters_end_offset{kafka_cluster!=""}[1h] offset 30m))
              or 0 * max by (namespace, kafka_cluster, topic, partition) (odradek_dead_letters_end_offset{kafka_cluster!=""})
            )
          )
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The topic {{ $labels.topic }} has new dead letters."
          runbook: docs/operate/runbook.md#dead-letters-have-arrived
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#dead-letters-have-arrived

      # The last operand covers a cluster that has lost the record of its backups, for example with its cluster-wide defaults.
      - alert: KafkaBackupOverdue
        expr: |-
          max by (namespace, kafka_cluster) (odradek_backup_age_seconds{kafka_cluster!=""} > odradek_backup_max_age_seconds{kafka_cluster!=""})
          or max by (namespace, kafka_cluster) (odradek_backup_missing{kafka_cluster!=""} > 0)
          or (
            max by (namespace, kafka_cluster) (odradek_backup_max_age_seconds{kafka_cluster!=""})
            and on (namespace, kafka_cluster) last_over_time(odradek_backup_age_seconds{kafka_cluster!=""}[10d])
            unless on (namespace, kafka_cluster) last_over_time(odradek_backup_age_seconds{kafka_cluster!=""}[2d])
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The last complete backup of {{ $labels.kafka_cluster }} is too old."
          runbook: docs/operate/runbook.md#backup-overdue
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#backup-overdue

  - name: odradek-processes
    rules:
      - alert: KafkaProcessDown
        expr: up{kafka_cluster!=""} == 0 or odradek_broker_up{kafka_cluster!=""} == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}, or one of its brokers, does not respond."
          runbook: docs/operate/runbook.md#brokers-away
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#brokers-away

      # Without --max-old-space-size, the limit includes the young generation, so a heap can be full at 91%.
      - alert: KafkaHeapNearlyFull
        expr: nodejs_heap_size_used_bytes{kafka_cluster!=""} / nodejs_heap_size_limit_bytes{kafka_cluster!=""} > 0.85
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses over 85% of its heap. Raise --max-old-space-size."
          runbook: docs/operate/checklist.md#sizing
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/checklist.md#sizing

      - alert: KafkaFileDescriptorsNearlyExhausted
        expr: process_open_fds{kafka_cluster!=""} / process_max_fds{kafka_cluster!=""} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its file descriptors. Raise the limit."
          runbook: docs/operate/checklist.md#checklist
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/checklist.md#checklist

  - name: odradek-connect
    rules:
      - alert: KafkaConnectorFailed
        expr: kafka_connect_connector_status{kafka_cluster!="",status="failed"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The connector {{ $labels.connector }} has failed."
          runbook: docs/connect/README.md#manage-connectors
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/connect/README.md#manage-connectors

      - alert: KafkaConnectorTaskFailed
        expr: kafka_connect_worker_connector_failed_task_count{kafka_cluster!=""} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A task of the connector {{ $labels.connector }} has failed."
          runbook: docs/connect/README.md#manage-connectors
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/connect/README.md#manage-connectors

      - alert: KafkaPostgresTablePaused
        expr: odradek_postgres_stalled_seconds{kafka_cluster!=""} > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The connector {{ $labels.connector }} may not read the table {{ $labels.table }}, so its topic is incomplete."
          runbook: docs/connect/postgres.md#use-a-managed-database
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/connect/postgres.md#use-a-managed-database

      # The workers' leader reports the series. It is 0 for paused and stopped connectors, and during a rebalance delay.
      - alert: KafkaConnectorTasksUnassigned
        expr: |-
          max by (namespace, kafka_cluster, flow, connector) (odradek_connect_unassigned_tasks{kafka_cluster!=""}) > 0
          unless on (namespace, kafka_cluster) ALERTS{alertstate="firing",alertname=~"Kafka(NoSingleActiveController|PartitionsOffline)"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No worker runs some tasks of the connector {{ $labels.connector }}."
          runbook: docs/operate/runbook.md#connect-tasks-stay-unassigned
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#connect-tasks-stay-unassigned

      # An outage of the cluster itself has already paged. Disks and missing replicas explain only failed writes.
      - alert: KafkaConnectWorkerCutOff
        expr: |-
          max by (namespace, kafka_cluster, instance) (
            odradek_connect_heartbeat_age_seconds{kafka_cluster!="",flow=""} > 30
            or (
              odradek_connect_write_wait_seconds{kafka_cluster!="",flow=""} > 30
              unless on (namespace, kafka_cluster) ALERTS{alertstate="firing",alertname=~"Kafka(PartitionsUnderMinIsr|DiskFull|DiskHanging)"}
            )
          )
          unless on (namespace, kafka_cluster) ALERTS{alertstate="firing",alertname=~"Kafka(NoSingleActiveController|PartitionsOffline)"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The Connect worker {{ $labels.instance }} cannot reach its cluster, or cannot write to it."
          runbook: docs/operate/runbook.md#a-connect-worker-is-cut-off
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#a-connect-worker-is-cut-off

      # Mirror connectors that run in a Connect worker have no flow label, and can be paused.
      - alert: KafkaMirrorStalled
        expr: |-
          max by (namespace, kafka_cluster, instance, flow) (
            odradek_connect_heartbeat_age_seconds{kafka_cluster!="",flow!=""} > 30
            or odradek_connect_write_wait_seconds{kafka_cluster!="",flow!=""} > 30
            or (
              odradek_mirror_stalled_seconds{kafka_cluster!=""} > 30
              unless ignoring (status) kafka_connect_connector_task_status{kafka_cluster!="",status="paused"}
            )
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "MirrorMaker on {{ $labels.instance }} has stopped copying records or committed offsets{{ with $labels.flow }} in the flow {{ . }}{{ end }}."
          runbook: docs/operate/runbook.md#mirrormaker-has-stalled
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/operate/runbook.md#mirrormaker-has-stalled

      # A record that the target rejects stops its partition, but does not fail the task.
      - alert: KafkaMirrorLagGrowing
        expr: |-
          min_over_time(kafka_consumer_fetch_manager_records_lag{kafka_cluster!="",flow!=""}[5m])
          > max_over_time(kafka_consumer_fetch_manager_records_lag{kafka_cluster!="",flow!=""}[5m] offset 10m)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The flow {{ $labels.flow }} keeps falling behind in {{ $labels.topic }}."
          runbook: docs/mirror/README.md#monitor-a-flow
          runbook_url: file:///usr/local/lib/node_modules/odradek/docs/mirror/README.md#monitor-a-flow
