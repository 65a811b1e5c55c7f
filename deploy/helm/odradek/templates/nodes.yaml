{{- include "odradek.completeValues" . -}}
{{- $name := include "odradek.name" . -}}
{{- $copies := min 3 (int .Values.replicas) -}}
{{- $inSync := ternary 2 1 (gt $copies 2) -}}
{{- $config := dict "default.replication.factor" $copies "min.insync.replicas" $inSync "offsets.topic.replication.factor" $copies "odradek.heal.after.ms" 900000 "odradek.quorum.dynamic.enable" true -}}
{{- range list "transaction.state.log" "share.coordinator.state.topic" -}}
{{- $_ := set $config (print . ".replication.factor") $copies -}}
{{- $_ := set $config (print . ".min.isr") $inSync -}}
{{- end -}}
{{- $protocol := include "odradek.protocol" . -}}
{{- $isSecured := ne $protocol "PLAINTEXT" -}}
{{- $listener := ternary "CLIENTS" "PLAINTEXT" $isSecured -}}
{{- $login := "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\"" -}}
{{- if $isSecured -}}
{{- $_ := set $config "listener.security.protocol.map" (printf "CLIENTS:%s,CONTROLLER:%s" $protocol $protocol) -}}
{{- $_ := set $config "inter.broker.listener.name" "CLIENTS" -}}
{{- end -}}
{{- if .Values.tls.secretName -}}
{{- $config = merge $config (dict "ssl.keystore.type" "PEM" "ssl.truststore.type" "PEM" "ssl.truststore.location" "/etc/kafka/secrets/ca.crt") -}}
{{- $_ := set $config "listener.name.controller.ssl.client.auth" "required" -}}
{{- end -}}
{{- if .Values.sasl.secretName -}}
{{- $config = merge $config (dict "sasl.mechanism.inter.broker.protocol" "PLAIN" "sasl.mechanism.controller.protocol" "PLAIN") -}}
{{- $config = merge $config (dict "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" "super.users" "User:admin") -}}
{{- $_ := set $config "sasl.enabled.mechanisms" "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512" -}}
{{- range list "clients" "controller" -}}
{{- $_ := set $config (printf "listener.name.%s.plain.sasl.jaas.config" .) (print $login " password=\"$(ADMIN_PASSWORD)\" user_admin=\"$(ADMIN_PASSWORD)\";") -}}
{{- end -}}
{{- end -}}
{{- if ne (toString (.Values.cores | default 1)) "1" -}}
{{- $_ := set $config "odradek.cores" .Values.cores -}}
{{- end -}}
{{- if .Values.http.enabled -}}
{{- if not (or .Values.sasl.secretName .Values.http.config .Values.http.secretName) -}}
{{- fail "http.enabled needs sasl.secretName, or in http.config a token.key.NAME or allow.anonymous" -}}
{{- end -}}
{{- $_ := set $config "odradek.http.listener" "0.0.0.0:8082" -}}
{{- $_ := set $config "odradek.http.host.names" (printf "%s.%s,%[1]s.%[2]s.svc,%[1]s.%[2]s.svc.cluster.local" $name .Release.Namespace) -}}
{{- range $setting, $value := .Values.http.config -}}
{{- $_ := set $config (print "odradek.http." $setting) $value -}}
{{- end -}}
{{- end -}}
{{- $apply := .Values.apply | default dict -}}
{{- if $apply.resources -}}
{{- $_ := set $config "odradek.apply.files" "/etc/kafka/apply/resources.yaml" -}}
{{- $_ := set $config "odradek.apply.fewer.replicas.enable" (lt (int .Values.replicas) 3) -}}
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
      {{- if or .Values.metrics.enabled $apply.resources }}
      annotations:
      {{- end }}
      {{- if $apply.resources }}
        # Unlike a ConfigMap this belongs to the version of the pod, so a mistake stops only the first node of an update.
        odradek/apply: |
          {{- range $apply.resources }}
          ---
          {{- toYaml . | nindent 10 }}
          {{- end }}
      {{- end }}
      {{- if .Values.metrics.enabled }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "9464"
      {{- end }}
    spec:
      # Leaders move away and logs are synced before a node ends.
      terminationGracePeriodSeconds: 180
      {{- include "odradek.pod" . | nindent 6 }}
        {{- if $apply.resources }}
        - name: apply
          downwardAPI: { items: [{ path: resources.yaml, fieldRef: { fieldPath: "metadata.annotations['odradek/apply']" } }] }
        {{- end }}
        {{- with $apply.secretName }}
        - { name: passwords, secret: { secretName: {{ . | quote }} } }
        {{- end }}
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
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          command: ["sh", "-c"]
          args:
            - |
              {{- if $isSecured }}
              {{- include "odradek.clientFile" . | nindent 14 }}
              {{- end }}
              {{- if .Values.sasl.secretName }}
              printf 'sasl.mechanism=PLAIN\nsasl.jaas.config={{ $login }} password="%s";\n' "$ADMIN_PASSWORD" >> /tmp/client.properties
              {{- end }}
              node=$((${HOSTNAME##*-} + 1))
              if [ $node -le {{ ternary 1 3 (lt (int .Values.replicas) 3) }} ]; then
                roles=broker,controller listeners={{ $listener }}://:9092,CONTROLLER://:9093
                {{- if ge (int .Values.replicas) 3 }}
                # A controller with a new volume replaces its old vote.
                export KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE=true
                {{- end }}
              else
                roles=broker listeners={{ $listener }}://:9092
              fi
              exec /etc/kafka/docker/run KAFKA_NODE_ID=$node KAFKA_PROCESS_ROLES=$roles KAFKA_LISTENERS=$listeners \
                KAFKA_ADVERTISED_LISTENERS={{ $listener }}://$HOSTNAME.{{ $name }}-nodes.{{ .Release.Namespace }}.svc:9092
          env:
            - { name: CLUSTER_ID, value: {{ include "odradek.clusterId" . | quote }} }
            - { name: KAFKA_CONTROLLER_QUORUM_VOTERS, value: {{ include "odradek.voters" . | quote }} }
            - { name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER }
            - { name: KAFKA_LOG_DIRS, value: /var/lib/kafka/data/logs }
            {{- if .Values.metrics.enabled }}
            - { name: KAFKA_ODRADEK_METRICS_LISTENER, value: "0.0.0.0:9464" }
            {{- end }}
            {{- if .Values.schemaRegistry.enabled }}
            - { name: KAFKA_ODRADEK_SCHEMA_REGISTRY_LISTENER, value: "0.0.0.0:8081" }
            {{- end }}
            {{- with .Values.sasl.secretName }}
            - { name: ADMIN_PASSWORD, valueFrom: { secretKeyRef: { name: {{ . | quote }}, key: password } } }
            {{- end }}
            {{- with .Values.tls.secretName }}
            - { name: KAFKA_SSL_KEYSTORE_KEY, valueFrom: { secretKeyRef: { name: {{ . | quote }}, key: tls.key } } }
            - { name: KAFKA_SSL_KEYSTORE_CERTIFICATE_CHAIN, valueFrom: { secretKeyRef: { name: {{ . | quote }}, key: tls.crt } } }
            {{- end }}
            {{- range $setting, $value := $config }}
            - name: KAFKA_{{ $setting | upper | replace "_" "__" | replace "-" "___" | replace "." "_" }}
              {{- /* Helm reads the numbers of a file as floats, and toString would write 1.073741824e+09. */}}
              value: {{ ternary (toJson $value) (toString $value) (kindIs "float64" $value) | quote }}
            {{- end }}
          {{- if and .Values.http.enabled .Values.http.secretName }}
          envFrom:
            - secretRef: { name: {{ .Values.http.secretName | quote }} }
          {{- end }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            {{- if .Values.schemaRegistry.enabled }}
            - { name: schemas, containerPort: 8081 }
            {{- end }}
            {{- if .Values.http.enabled }}
            - { name: http, containerPort: 8082 }
            {{- end }}
            {{- if .Values.metrics.enabled }}
            - { name: metrics, containerPort: 9464 }
            {{- end }}
          # The port is open while the node still waits for its quorum or recovers its logs. A rolling update must wait for an answer,
          # or it would stop the next node too early. The threshold allows a day, because a restart would begin the recovery again.
          startupProbe:
            {{- if $isSecured }}
            exec: { command: [sh, -c, "odradek cluster info -b $HOSTNAME.{{ $name }}-nodes.{{ .Release.Namespace }}.svc:9092 --command-config /tmp/client.properties"] }
            {{- else }}
            exec: { command: [odradek, cluster, info, -b, "localhost:9092"] }
            {{- end }}
            periodSeconds: 5
            timeoutSeconds: 20
            failureThreshold: 17280
          # The node that was restarted before this one may still be catching up. Kubernetes goes on whatever the answer is.
          lifecycle:
            preStop:
              {{- $at := printf "$HOSTNAME.%s-nodes.%s.svc:9092 --command-config /tmp/client.properties" $name .Release.Namespace }}
              exec: { command: [sh, -c, "odradek node may-stop $((${HOSTNAME##*-} + 1)) --wait 60 -b {{ ternary $at "localhost:9092" $isSecured }}"] }
          readinessProbe: { tcpSocket: { port: kafka }, periodSeconds: 5 }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kafka/data }
            {{- include "odradek.mounts" . | nindent 12 }}
            {{- if $apply.resources }}
            - { name: apply, mountPath: /etc/kafka/apply, readOnly: true }
            {{- end }}
            {{- if $apply.secretName }}
            - { name: passwords, mountPath: /etc/kafka/passwords, readOnly: true }
            {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.storage.size }} } }
