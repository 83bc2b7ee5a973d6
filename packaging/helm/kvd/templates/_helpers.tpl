{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* Short enough for the suffixes of pods and jobs. It begins with a letter, as a Service's name must. */}}
{{- define "kvd.name" -}}
{{- $name := ternary .Release.Name (printf "kvd-%s" .Release.Name) (hasPrefix "kvd" .Release.Name) | replace "." "-" -}}
{{- if gt (len $name) 45 }}{{ fail "the release's name is too long; use at most 41 characters" }}{{ end -}}
{{ $name }}
{{- end }}

{{- define "kvd.suffix" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The domain of the pods' own names. */}}
{{- define "kvd.domain" -}}
{{ include "kvd.name" . }}-peer.{{ include "kvd.suffix" . }}
{{- end }}

{{/* The peer addresses of the first pods. Scaling beyond them changes no pod's template, and so restarts nothing. */}}
{{- define "kvd.initialNodes" -}}
{{- range $i := until (int (max .Values.replicationFactor (min .Values.replicas 3))) -}}
{{ if $i }},{{ end }}{{ include "kvd.name" $ }}-{{ $i }}.{{ include "kvd.domain" $ }}:7101
{{- end -}}
{{- end }}

{{/* These two may be empty. "helm upgrade --reuse-values" from an earlier chart has no section region. */}}
{{- define "kvd.region" -}}
{{ (.Values.region).name | default "" }}
{{- end }}

{{- define "kvd.otherSeeds" -}}
{{ join "," (.Values.region).seeds }}
{{- end }}

{{/* Not empty if each key has only one replica, so that there is no quorum to protect. */}}
{{- define "kvd.oneReplica" -}}
{{ if and (eq (int .Values.replicationFactor) 1) (not (include "kvd.otherSeeds" .)) }}true{{ end }}
{{- end }}

{{- define "kvd.authSecret" -}}
{{ .Values.auth.secretName | default (printf "%s-auth" (include "kvd.name" .)) }}
{{- end }}

{{- define "kvd.tlsSecret" -}}
{{ .Values.tls.secretName | default (printf "%s-tls" (include "kvd.name" .)) }}
{{- end }}

{{/* These two take (list $ COMPONENT). */}}
{{- define "kvd.selector" -}}
app.kubernetes.io/name: kvd
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "kvd.labels" -}}
{{ include "kvd.selector" . }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{/* The name, namespace and labels of an object: (list $ COMPONENT SUFFIX). */}}
{{- define "kvd.metadata" -}}
name: {{ include "kvd.name" (first .) }}{{ last . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "kvd.labels" (initial .) | nindent 2 }}
{{- end }}

{{/* What every pod's spec has. Service links would define variables that begin with KVD_. */}}
{{- define "kvd.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $key, $value := dict "imagePullSecrets" .Values.image.pullSecrets "nodeSelector" .Values.nodeSelector
  "tolerations" .Values.tolerations "priorityClassName" .Values.priorityClassName }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* What every container has. */}}
{{- define "kvd.container" -}}
{{- $missing := "set image.repository and image.tag to an image that scripts/image built" -}}
image: "{{ required $missing .Values.image.repository }}:{{ required $missing .Values.image.tag }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* A container's resources if it only runs a short script. */}}
{{- define "kvd.small" -}}
resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 256Mi}}
{{- end }}

{{/* The start of a command that runs a script of files/, whose arguments follow: (list $ FILE). */}}
{{- define "kvd.script" -}}
- sh
- -c
- |
  {{- (first .).Files.Get (printf "files/%s" (last .)) | trim | nindent 2 }}
- {{ last . }}
{{- end }}

{{/* The variables with which kvctl reaches the cluster: (list $ USER). */}}
{{- define "kvd.clientEnv" -}}
{{- $ := first . -}}
- {name: KVCTL_ENDPOINTS, value: {{ include "kvd.initialNodes" $ | replace ":7101" ":7001" | quote }}}
- {name: KVCTL_USER, value: {{ last . }}}
- {name: KVCTL_PASSWORD_FILE, value: /etc/kvd/auth/{{ last . }}-password}
{{- if $.Values.tls.enabled }}
- {name: KVCTL_CA_FILE, value: /etc/kvd/tls/ca.crt}
{{- else }}
- {name: KVCTL_INSECURE, value: "true"}
{{- end }}
{{- end }}

{{- define "kvd.secretMounts" -}}
- {name: auth, mountPath: /etc/kvd/auth, readOnly: true}
{{- if .Values.tls.enabled }}
- {name: tls, mountPath: /etc/kvd/tls, readOnly: true}
{{- end }}
{{- end }}

{{/* A volume with only the named entries of a Secret: (dict "name" "secret" "keys" "optional"). */}}
{{- define "kvd.secretVolume" -}}
- name: {{ .name }}
  secret:
    secretName: {{ .secret | quote }}
    defaultMode: 288 # 0440; kvd refuses a secret that others can read
    {{- if .optional }}
    optional: true
    {{- end }}
    items:
      {{- range .keys }}
      - {key: {{ . }}, path: {{ . }}}
      {{- end }}
{{- end }}

{{/* The volumes of kvd.secretMounts: (dict "root" "auth" KEYS "tls" KEYS "optional"). */}}
{{- define "kvd.secretVolumes" -}}
{{ include "kvd.secretVolume"
  (dict "name" "auth" "secret" (include "kvd.authSecret" .root) "keys" .auth "optional" .optional) }}
{{- if .root.Values.tls.enabled }}
{{ include "kvd.secretVolume"
  (dict "name" "tls" "secret" (include "kvd.tlsSecret" .root) "keys" (.tls | default (list "ca.crt")) "optional" .optional) }}
{{- end }}
{{- end }}
