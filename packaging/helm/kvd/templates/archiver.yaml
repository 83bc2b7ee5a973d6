{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- with .Values.archiver }}
{{- if .enabled }}
{{- if and (hasPrefix "file:" .url) (not (and .claimName (hasPrefix "file:///archive/" .url))) }}
{{- fail "an archive in files needs archiver.claimName, and an archiver.url below file:///archive/" }}
{{- end }}
{{- if and $.Values.encryption.secretName (not .keySecretName) (not (has "--unencrypted" .flags)) }}
{{- fail "the cluster is encrypted at rest; set archiver.keySecretName, or add --unencrypted to archiver.flags" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "kvd.metadata" (list $ "archiver" "-archiver") | nindent 2 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "kvd.selector" (list $ "archiver") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "kvd.labels" (list $ "archiver") | nindent 8 }}
    spec:
      {{- include "kvd.pod" $ | nindent 6 }}
      {{- with .serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      containers:
        - name: archiver
          {{- include "kvd.container" $ | nindent 10 }}
          resources: {{ toJson .resources }}
          args:
            - kvctl
            - archive
            - run
            - {{ required "set archiver.url, like s3://backups/kvd" .url | quote }}
            {{- if .keySecretName }}
            - --encryption-key-file=/etc/kvd/archive/key
            {{- end }}
            {{- range .flags }}
            - {{ quote . }}
            {{- end }}
          env:
            {{- include "kvd.clientEnv" (list $ "archiver") | nindent 12 }}
          {{- with .envSecretName }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          volumeMounts:
            {{- include "kvd.secretMounts" $ | nindent 12 }}
            {{- if .keySecretName }}
            - {name: key, mountPath: /etc/kvd/archive, readOnly: true}
            {{- end }}
            {{- if .claimName }}
            - {name: archive, mountPath: /archive}
            {{- end }}
      volumes:
        {{- include "kvd.secretVolumes" (dict "root" $ "auth" (list "archiver-password")) | nindent 8 }}
        {{- with .keySecretName }}
        {{- include "kvd.secretVolume" (dict "name" "key" "secret" . "keys" (list "key")) | nindent 8 }}
        {{- end }}
        {{- with .claimName }}
        - {name: archive, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
{{- end }}
{{- end }}
