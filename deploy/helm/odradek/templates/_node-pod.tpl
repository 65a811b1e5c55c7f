{{/* The pod template of the brokers. Any change to it restarts them. */}}
{{- define "odradek.nodePod" -}}
{{- $config := include "odradek.config" . | fromJson -}}
{{- $metrics := get $config "odradek.metrics.listener" -}}
{{- $metricsPort := splitList ":" $metrics | last -}}
{{- $scrape := ternary dict (dict "prometheus.io/scrape" "true" "prometheus.io/port" $metricsPort) (not .Values.metrics.enabled) -}}
metadata: {{- include "odradek.podMetadata" (list . "odradek" $scrape) | nindent 2 }}
spec:
  {{- /* A node transfers its leadership and syncs its logs before it exits. */}}
  terminationGracePeriodSeconds: 180
  {{- if include "odradek.createsServiceAccount" . }}
  serviceAccountName: {{ include "odradek.serviceAccount" . | quote }}
  {{- end }}
  {{- include "odradek.placement" . | nindent 2 }}
  {{- include "odradek.pod" . | nindent 2 }}
  {{- if .Values.rack.enabled }}
    - name: api-access
      projected:
        sources:
          - serviceAccountToken: { path: token }
          - configMap: { name: kube-root-ca.crt }
  initContainers: {{- include "odradek.rackContainer" . | nindent 4 }}
  {{- end }}
  containers:
    - name: node
      {{- include "odradek.container" . | nindent 6 }}
      command: [bash, -c]
      args:
        - | {{- include "odradek.startScript" . | nindent 10 }}
      env:
        - { name: CLUSTER_ID, value: {{ include "odradek.clusterId" . | quote }} }
        {{- if not (hasKey $config "controller.quorum.voters") }}
        - { name: STORAGE_FORMAT_ARGS, value: --no-initial-controllers }
        {{- end }}
        {{- with .Values.sasl.secretName }}
        - { name: ADMIN_PASSWORD, valueFrom: { secretKeyRef: { name: {{ . | quote }}, key: password } } }
        - { name: ALTERNATE_PASSWORD, valueFrom: { secretKeyRef: { name: {{ . | quote }}, key: alternatePassword, optional: true } } }
        {{- end }}
        {{- with .Values.tls.secretName }}
        - { name: KAFKA_SSL_KEYSTORE_KEY, valueFrom: { secretKeyRef: { name: {{ . | quote }}, key: tls.key } } }
        - { name: KAFKA_SSL_KEYSTORE_CERTIFICATE_CHAIN, valueFrom: { secretKeyRef: { name: {{ . | quote }}, key: tls.crt } } }
        {{- end }}
        {{- range $setting, $value := $config }}
        - name: KAFKA_{{ $setting | upper | replace "_" "__" | replace "-" "___" | replace "." "_" }}
          value: {{ $value | quote }}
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
        - { name: metrics, containerPort: {{ $metricsPort }} }
        {{- end }}
      {{- /* Startup may take a day, because a restart would begin log recovery again. */}}
      startupProbe: { {{ include "odradek.probe" (list $metrics "/live") }}, periodSeconds: 2, timeoutSeconds: 10, failureThreshold: 43200 }
      livenessProbe: { {{ include "odradek.probe" (list $metrics "/live") }}, periodSeconds: 20, timeoutSeconds: 20, failureThreshold: 9 }
      readinessProbe: { {{ include "odradek.probe" (list $metrics "/ready") }}, periodSeconds: 3, timeoutSeconds: 10 }
      {{- /* Covers a pod that fails during a rollout. Kubernetes continues whatever the result is. */}}
      lifecycle:
        preStop:
          exec:
            command:
              - bash
              - -c
              - odradek node may-stop $((${HOSTNAME##*-} + 1)) --wait 60 -b $HOSTNAME.{{ include "odradek.domain" . }}:9092 --command-config /tmp/client.properties
      resources: {{- include "odradek.resources" . | nindent 8 }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/kafka/data }
        {{- include "odradek.mounts" . | nindent 8 }}
{{- end -}}

{{- define "odradek.startScript" -}}
{{- $listener := ternary "PLAINTEXT" "CLIENTS" (eq (include "odradek.protocol" .) "PLAINTEXT") -}}
{{- $voterCount := int (include "odradek.voterCount" .) -}}
{{ include "odradek.adminFile" . }}
{{- if .Values.sasl.secretName }}
jaas="$login user_admin=\"$password\" alternate_password_admin=\"$(escape "$ALTERNATE_PASSWORD")\";"
for name in KAFKA_LISTENER_NAME_{CLIENTS,CONTROLLER}_PLAIN_SASL_JAAS_CONFIG; do export "$name=${!name:-$jaas}"; done
{{- end }}
{{- if .Values.rack.enabled }}
export KAFKA_BROKER_RACK=$(cat /tmp/rack)
{{- end }}
node=$((${HOSTNAME##*-} + 1))
roles=broker listeners={{ $listener }}://:9092
if [ $node -le {{ $voterCount }} ]; then
  roles+=,controller listeners+=,CONTROLLER://:9093
  {{- if gt $voterCount 1 }}
  {{- /* A controller with a new volume replaces its old vote. */}}
  export KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE=true
  {{- end }}
fi
exec /etc/kafka/docker/run KAFKA_NODE_ID=$node KAFKA_PROCESS_ROLES=$roles KAFKA_LISTENERS=$listeners \
  KAFKA_ADVERTISED_LISTENERS=$(echo $listeners | sed "s,://,&$HOSTNAME.{{ include "odradek.domain" . }},g")
{{- end -}}

{{/* Takes the address of the metrics listener, and a path. The kubelet's own probe cannot reach a pod's loopback interface. */}}
{{- define "odradek.probe" -}}
{{- $address := splitList ":" (first .) -}}
{{- if has (first $address) (list "127.0.0.1" "localhost") -}}
{{- $host := ternary "localhost" "127.0.0.1" (eq (first $address) "localhost") -}}
exec: { command: [bash, -c, 'exec 3<>/dev/tcp/{{ $host }}/{{ last $address }} && printf "GET {{ last . }} HTTP/1.0\r\n\r\n" >&3 && read -r _ status _ <&3 && [ $status = 200 ]'] }
{{- else -}}
httpGet: { path: {{ last . }}, port: {{ last $address }} }
{{- end -}}
{{- end -}}

{{- define "odradek.placement" -}}
{{- $selector := dict "matchLabels" (include "odradek.labels" . | fromYaml) -}}
affinity:
  {{- with .Values.affinity }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm: { topologyKey: kubernetes.io/hostname, labelSelector: {{ toJson $selector }} }
  {{- end }}
topologySpreadConstraints:
  {{- range .Values.topologySpreadConstraints }}
  - {{ set (deepCopy .) "labelSelector" (.labelSelector | default $selector) | toJson }}
  {{- else }}
  - maxSkew: 1
    topologyKey: {{ .Values.rack.topologyKey | quote }}
    whenUnsatisfiable: {{ if .Values.rack.enabled }}DoNotSchedule{{ else }}ScheduleAnyway{{ end }}
    labelSelector: {{ toJson $selector }}
  {{- end }}
{{- end -}}

{{/* The downward API has no Node labels, so this container asks the API server. The broker itself gets no token. */}}
{{- define "odradek.rackContainer" -}}
- name: rack
  {{- include "odradek.container" . | nindent 2 }}
  resources: {{- include "odradek.resources" . | nindent 4 }}
  command: [node, --input-type=module, --eval]
  args:
    - |
      import { readFileSync, writeFileSync } from 'node:fs'
      const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port, NODE_NAME: name, LABEL: label } = process.env
      const response = await fetch(`https://${host.includes(':') ? `[${host}]` : host}:${port}/api/v1/nodes/${name}`, {
        headers: { authorization: `Bearer ${readFileSync('/etc/kafka/secrets/token')}` },
        signal: AbortSignal.timeout(30000)
      })
      if (!response.ok) throw new Error(`Cannot read the Node ${name}: ${await response.text()}`)
      const rack = (await response.json()).metadata.labels?.[label]
      if (!rack) throw new Error(`The Node ${name} has no label ${label}. Add the label, or change rack.topologyKey.`)
      writeFileSync('/tmp/rack', rack)
  env:
    - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
    - { name: LABEL, value: {{ .Values.rack.topologyKey | quote }} }
    - { name: NODE_EXTRA_CA_CERTS, value: /etc/kafka/secrets/ca.crt }
  volumeMounts:
    - { name: tmp, mountPath: /tmp }
    - { name: api-access, mountPath: /etc/kafka/secrets, readOnly: true }
{{- end -}}
