{{- $name := include "odradek.name" . -}}
{{- $copies := min 3 (int .Values.replicas) -}}
{{- $inSync := ternary 2 1 (gt $copies 2) -}}
{{- $config := dict "default.replication.factor" $copies "min.insync.replicas" $inSync "offsets.topic.replication.factor" $copies -}}
{{- range list "transaction.state.log" "share.coordinator.state.topic" -}}
{{- $_ := set $config (print . ".replication.factor") $copies -}}
{{- $_ := set $config (print . ".min.isr") $inSync -}}
{{- end -}}
{{- $config = mergeOverwrite $config .Values.config -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "odradek.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "odradek.labels" . | nindent 8 }}
      {{- if .Values.metrics.enabled }}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9464"
      {{- end }}
    spec:
      # Leaders move away and logs are synced before a node ends.
      terminationGracePeriodSeconds: 120
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 }
      # Kubernetes would describe a service named kafka in KAFKA_* variables, which the node reads as settings.
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "odradek.labels" . | nindent 20 }}
      containers:
        - name: node
          image: {{ include "odradek.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: ["sh", "-c"]
          args:
            - |
              node=$((${HOSTNAME##*-} + 1))
              if [ $node -le {{ ternary 1 3 (lt (int .Values.replicas) 3) }} ]; then
                roles=broker,controller listeners=PLAINTEXT://:9092,CONTROLLER://:9093
              else
                roles=broker listeners=PLAINTEXT://:9092
              fi
              exec /etc/kafka/docker/run KAFKA_NODE_ID=$node KAFKA_PROCESS_ROLES=$roles KAFKA_LISTENERS=$listeners \
                KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://$HOSTNAME.{{ $name }}-nodes.{{ .Release.Namespace }}.svc:9092
          env:
            - { name: CLUSTER_ID, value: {{ include "odradek.clusterId" . | quote }} }
            - { name: KAFKA_CONTROLLER_QUORUM_VOTERS, value: {{ include "odradek.voters" . | quote }} }
            - { name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER }
            - { name: KAFKA_LOG_DIRS, value: /var/lib/kafka/data/logs }
            {{- if .Values.metrics.enabled }}
            - { name: KAFKA_ODRADEK_METRICS_LISTENER, value: "0.0.0.0:9464" }
            {{- end }}
            {{- range $setting, $value := $config }}
            - name: KAFKA_{{ $setting | upper | replace "_" "__" | replace "-" "___" | replace "." "_" }}
              {{- /* Helm reads the numbers of a file as floats, and toString would write 1.073741824e+09. */}}
              value: {{ ternary (toJson $value) (toString $value) (kindIs "float64" $value) | quote }}
            {{- end }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            {{- if .Values.metrics.enabled }}
            - { name: metrics, containerPort: 9464 }
            {{- end }}
          # The port is open while the node still waits for its quorum or recovers its logs. A rolling update must wait for an answer,
          # or it would stop the next node too early. The threshold allows a day, because a restart would begin the recovery again.
          startupProbe:
            exec: { command: [odradek, cluster, info, -b, "localhost:9092"] }
            periodSeconds: 5
            timeoutSeconds: 20
            failureThreshold: 17280
          readinessProbe: { tcpSocket: { port: kafka }, periodSeconds: 5 }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kafka/data }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.storage.size }} } }
