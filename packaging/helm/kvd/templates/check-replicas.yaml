{{- /* SPDX-License-Identifier: Apache-2.0 */}}
# Stops an upgrade or a rollback that would remove a pod whose node has not been drained, or take a quorum away.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kvd.metadata" (list . "check-replicas" "-check-replicas") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "kvd.labels" (list . "check-replicas") | nindent 8 }}
    spec:
      {{- include "kvd.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check-replicas
          {{- include "kvd.container" . | nindent 10 }}
          {{- include "kvd.small" . | nindent 10 }}
          args:
            {{- include "kvd.script" (list . "check-replicas.sh") | nindent 12 }}
            - {{ include "kvd.name" . }}
            - {{ int .Values.replicas | quote }}
            - {{ include "kvd.domain" . }}
            {{- /* With one replica of each key there is no quorum to protect. */}}
            - {{ and (ne (toString .Values.updateStrategy) "OnDelete") (not (include "kvd.oneReplica" .)) | quote }}
          env:
            {{- include "kvd.clientEnv" (list . "admin") | nindent 12 }}
          volumeMounts:
            {{- include "kvd.secretMounts" . | nindent 12 }}
      # Optional, because this runs before the upgrade that may create them.
      volumes:
        {{- include "kvd.secretVolumes" (dict "root" . "auth" (list "admin-password") "optional" true) | nindent 8 }}
