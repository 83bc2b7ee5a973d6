{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- $name := include "kvd.name" . }}
{{- $tls := .Values.tls.enabled }}
{{- if lt (int .Values.replicas) (int .Values.replicationFactor) }}
{{- fail "replicas is below replicationFactor; raise it, or set replicationFactor=1 for a new test cluster" }}
{{- end }}
{{- $region := include "kvd.region" . }}
{{- $otherSeeds := include "kvd.otherSeeds" . }}
{{- if and (not $region) (eq (mod (int .Values.replicationFactor) 2) 0) }}
{{- fail "replicationFactor must be 1, 3, 5 or 7 without region.name" }}
{{- end }}
{{- if and $otherSeeds (not $region) }}
{{- fail "region.seeds needs region.name" }}
{{- end }}
{{- if and $otherSeeds (not .Values.auth.secretName) }}
{{- fail "region.seeds needs auth.secretName; copy the Secret of the first region, so that the passwords match" }}
{{- end }}
{{- if and $tls (not .Values.tls.secretName) (not .Values.tls.certManager.enabled) }}
{{- fail "TLS needs a certificate; set tls.secretName or tls.certManager.enabled=true, or tls.enabled=false on a trusted network" }}
{{- end }}

{{- $host := printf "$(POD_NAME).%s" (include "kvd.domain" .) }}
{{- $env := dict
  "KVD_NODE_NAME" "$(POD_NAME)"
  "KVD_NODE_ZONE" "$(POD_ZONE)"
  "KVD_ADVERTISE_CLIENT" (printf "%s:7001" $host)
  "KVD_ADVERTISE_PEER" (printf "%s:7101" $host)
  "KVD_LISTEN_HTTP" "[::]:7201"
  "KVD_LISTEN_REDIS" (ternary "[::]:6379" "off" .Values.redis.enabled)
  "KVD_JOIN_SEEDS" (include "kvd.initialNodes" .)
  "KVD_JOIN_AUTOMATIC" true
  "KVD_AUTH_INITIAL_PASSWORD_FILE" "/etc/kvd/auth/admin-password" }}
{{- if $region }}
{{- $_ := set $env "KVD_NODE_REGION" $region }}
{{- end }}
{{- if $otherSeeds }}
{{- $_ := set $env "KVD_JOIN_SEEDS" (printf "%s,%s" $otherSeeds $env.KVD_JOIN_SEEDS) }}
{{- end }}
{{- $auth := list "admin-password" }}
{{- if $tls }}
{{- $env = merge $env (dict
  "KVD_TLS_CA_FILE" "/etc/kvd/tls/ca.crt"
  "KVD_TLS_CERT_FILE" "/etc/kvd/tls/tls.crt"
  "KVD_TLS_KEY_FILE" "/etc/kvd/tls/tls.key"
  "KVD_TLS_CLIENT_AUTH" "false"
  "KVD_TLS_HTTP" "true") }}
{{- else }}
{{- $env = merge $env (dict "KVD_INSECURE" "true" "KVD_PEER_SECRET_FILE" "/etc/kvd/auth/peer-secret") }}
{{- $auth = append $auth "peer-secret" }}
{{- end }}
{{- if .Values.encryption.secretName }}
{{- $_ := set $env "KVD_STORAGE_ENCRYPTION_KEY_FILE" "/etc/kvd/encryption/key" }}
{{- end }}
{{- range $key, $value := .Values.env }}
{{- /* A number of a values file is a float, which would be printed as 1e+06. */}}
{{- $_ := set $env $key (ternary (toJson $value) $value (kindIs "float64" $value)) }}
{{- end }}
{{- $scheme := ternary "HTTPS" "HTTP" $tls }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "kvd.metadata" (list . "node" "") | nindent 2 }}
spec:
  serviceName: {{ $name }}-peer
  replicas: {{ int .Values.replicas }}
  # A pod becomes ready only together with others. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  # Clients need a moment to connect and log in to a restarted node, before the next one goes. Older releases of Kubernetes
  # ignore this with Parallel, so pre-stop.sh waits too.
  minReadySeconds: 10
  updateStrategy: {type: {{ .Values.updateStrategy | default "RollingUpdate" }}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "kvd.selector" (list . "node") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "kvd.labels" (list . "node") | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "kvd.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.stopWaitSeconds 90 }}
      affinity: {{ toJson .Values.affinity }}
      topologySpreadConstraints:
        {{- range $key, $rule := dict "kubernetes.io/hostname" .Values.spread.machines
          "topology.kubernetes.io/zone" .Values.spread.zones }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $rule }}
          {{- if and (eq $key "kubernetes.io/hostname") (eq $rule "DoNotSchedule") }}
          minDomains: {{ int $.Values.replicationFactor }}
          {{- end }}
          labelSelector:
            matchLabels:
              {{- include "kvd.selector" (list $ "node") | nindent 14 }}
        {{- end }}
      {{- if .Values.spread.zoneFromNode }}
      serviceAccountName: {{ $name }}
      initContainers:
        - name: read-zone
          {{- include "kvd.container" . | nindent 10 }}
          {{- include "kvd.small" . | nindent 10 }}
          args:
            {{- include "kvd.script" (list . "read-zone.sh") | nindent 12 }}
            - $(NODE_NAME)
            - /run/zone/name
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          volumeMounts:
            - {name: zone, mountPath: /run/zone}
            - {name: kubernetes, mountPath: /run/kubernetes, readOnly: true}
      {{- end }}
      containers:
        - name: kvd
          {{- include "kvd.container" . | nindent 10 }}
          {{- if .Values.spread.zoneFromNode }}
          args: [sh, -ec, 'KVD_NODE_ZONE=$(cat /run/zone/name) exec kvd-container']
          {{- end }}
          resources: {{ toJson .Values.resources }}
          ports:
            - {name: client, containerPort: 7001}
            - {name: peer, containerPort: 7101}
            - {name: http, containerPort: 7201}
            {{- if .Values.redis.enabled }}
            - {name: redis, containerPort: 6379}
            {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
            {{- range $key, $value := $env }}
            - {name: {{ quote $key }}, value: {{ quote $value }}}
            {{- end }}
            {{- include "kvd.clientEnv" (list . "admin") | nindent 12 }}
          # Replaying a large write-ahead log can take minutes.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 450
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A Redis client stays with the pod that the Service chose, so that pod must serve strong requests.
          readinessProbe:
            httpGet: {path: "/readyz{{ if .Values.redis.enabled }}?level=strong{{ end }}", port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            preStop:
              exec:
                command:
                  {{- include "kvd.script" (list . "pre-stop.sh") | nindent 18 }}
                  - {{ lower $scheme }}://127.0.0.1:7201/ok-to-stop
                  {{- /* With one replica of each key it is never safe to stop, so waiting is useless. */}}
                  - {{ ternary 0 (int .Values.stopWaitSeconds) (eq (include "kvd.oneReplica" .) "true") | quote }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvd}
            {{- include "kvd.secretMounts" . | nindent 12 }}
            {{- if .Values.encryption.secretName }}
            - {name: encryption, mountPath: /etc/kvd/encryption, readOnly: true}
            {{- end }}
            {{- if .Values.spread.zoneFromNode }}
            - {name: zone, mountPath: /run/zone, readOnly: true}
            {{- end }}
      volumes:
        {{- include "kvd.secretVolumes" (dict "root" . "auth" $auth "tls" (list "ca.crt" "tls.crt" "tls.key")) | nindent 8 }}
        {{- with .Values.encryption.secretName }}
        {{- include "kvd.secretVolume" (dict "name" "encryption" "secret" . "keys" (list "key")) | nindent 8 }}
        {{- end }}
        {{- if .Values.spread.zoneFromNode }}
        - {name: zone, emptyDir: {}}
        - name: kubernetes
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "kvd.metadata" (list . "node" "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kvd.selector" (list . "node") | nindent 6 }}
