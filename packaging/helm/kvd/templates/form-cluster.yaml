{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- define "kvd.formCluster" -}}
{{- $name := include "kvd.name" . -}}
{{- $urls := list -}}
{{- range until (int .Values.replicas) -}}
{{- $scheme := ternary "https" "http" $.Values.tls.enabled -}}
{{- $urls = append $urls (printf "%s://%s-%d.%s:7201/readyz" $scheme $name . (include "kvd.domain" $)) -}}
{{- end -}}
metadata:
  labels:
    {{- include "kvd.labels" (list . "form-cluster") | nindent 4 }}
spec:
  {{- include "kvd.pod" . | nindent 2 }}
  restartPolicy: OnFailure
  containers:
    - name: form-cluster
      {{- include "kvd.container" . | nindent 6 }}
      {{- include "kvd.small" . | nindent 6 }}
      args:
        {{- include "kvd.script" (list . "form-cluster.sh") | nindent 8 }}
        - {{ join " " $urls | quote }}
        - --name={{ $name }}
        - --partitions={{ int .Values.partitions }}
        {{- if include "kvd.region" . }}
        - --regions={{ include "kvd.region" . }}={{ int .Values.replicationFactor }}
        {{- else }}
        - --replicas={{ int .Values.replicationFactor }}
        {{- end }}
        - {{ include "kvd.initialNodes" . | quote }}
      env:
        {{- include "kvd.clientEnv" (list . "admin") | nindent 8 }}
      volumeMounts:
        {{- include "kvd.secretMounts" . | nindent 8 }}
  volumes:
    {{- include "kvd.secretVolumes" (dict "root" . "auth" (list "admin-password")) | nindent 4 }}
{{- end }}

{{- /* An upgrade also counts if it repairs an installation whose Job has not succeeded, or adds this chart to another. */}}
{{- $name := include "kvd.name" . }}
{{- $first := .Release.IsInstall }}
{{- if not $first }}
{{- $jobs := lookup "batch/v1" "Job" .Release.Namespace "" }}
{{- $first = and $jobs (not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name))
  (not (lookup "v1" "Service" .Release.Namespace (printf "%s-peer" $name))) }}
{{- range $jobs.items }}
{{- if and (regexMatch (printf "^%s-form-[0-9a-f]{8}$" $name) .metadata.name) (not .status.succeeded) }}
{{- $first = true }}
{{- end }}
{{- end }}
{{- end }}

{{- if and $first (not (include "kvd.otherSeeds" .)) }}
{{- $pod := include "kvd.formCluster" . }}
# The pods form no cluster themselves, because they cannot tell their first start from the loss of their volumes.
# Not a hook: "helm install --wait" would wait for the pods first. A Job cannot change, so its name follows its content.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kvd.metadata" (list . "form-cluster" (printf "-form-%s" (sha256sum $pod | trunc 8))) | nindent 2 }}
spec:
  template:
    {{- $pod | nindent 4 }}
{{- end }}
