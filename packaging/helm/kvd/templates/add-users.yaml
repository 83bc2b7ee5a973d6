{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- define "kvd.addUsers" -}}
{{- $keys := list "admin-password" -}}
metadata:
  labels:
    {{- include "kvd.labels" (list . "add-users") | nindent 4 }}
spec:
  {{- include "kvd.pod" . | nindent 2 }}
  restartPolicy: OnFailure
  containers:
    - name: add-users
      {{- include "kvd.container" . | nindent 6 }}
      {{- include "kvd.small" . | nindent 6 }}
      args:
        {{- include "kvd.script" (list . "add-users.sh") | nindent 8 }}
        {{- if .Values.archiver.enabled }}
        {{- $keys = append $keys "archiver-password" }}
        - archiver:backup
        {{- end }}
        {{- if .Values.prometheus.podMonitor }}
        {{- $keys = append $keys "monitor-password" }}
        - monitor:monitor
        {{- end }}
      env:
        {{- include "kvd.clientEnv" (list . "admin") | nindent 8 }}
      volumeMounts:
        {{- include "kvd.secretMounts" . | nindent 8 }}
  volumes:
    {{- include "kvd.secretVolumes" (dict "root" . "auth" $keys) | nindent 4 }}
{{- end }}

{{- if or .Values.archiver.enabled .Values.prometheus.podMonitor }}
{{- $pod := include "kvd.addUsers" . }}
# Not a hook: "helm install --wait" waits for the archiver, which waits for its user. A Job cannot change, so its
# name follows its content.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kvd.metadata" (list . "add-users" (printf "-users-%s" (sha256sum $pod | trunc 8))) | nindent 2 }}
spec:
  template:
    {{- $pod | nindent 4 }}
{{- end }}
