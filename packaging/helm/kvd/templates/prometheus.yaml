{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- $name := include "kvd.name" . }}
{{- if .Values.prometheus.podMonitor }}
# The operator reads a user's name only from a Secret.
apiVersion: v1
kind: Secret
metadata:
  {{- include "kvd.metadata" (list . "monitor" "-monitor") | nindent 2 }}
data:
  user: {{ b64enc "monitor" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "kvd.metadata" (list . "monitor" "") | nindent 2 }}
    {{- with .Values.prometheus.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "kvd.selector" (list . "node") | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      basicAuth:
        username: {name: {{ $name }}-monitor, key: user}
        password: {name: {{ include "kvd.authSecret" . | quote }}, key: monitor-password}
      {{- if .Values.tls.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ include "kvd.suffix" . }}
        ca:
          secret: {name: {{ include "kvd.tlsSecret" . | quote }}, key: ca.crt}
      {{- end }}
      # The rules and the dashboard expect one job for each cluster, with a name that begins with kvd.
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $name }}.{{ .Release.Namespace }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.prometheus.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "kvd.metadata" (list . "monitor" "") | nindent 2 }}
    {{- with .Values.prometheus.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- .Files.Get "files/kvd.rules.yml" | nindent 2 }}
{{- end }}
