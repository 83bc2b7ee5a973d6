{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if not .Values.auth.secretName }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "kvd.authSecret" .)).data | default dict }}
# The volumes outlive the release, so their passwords must too. It is immutable so that a rendering that
# could not look up the old values is rejected, and does not replace them.
apiVersion: v1
kind: Secret
metadata:
  {{- include "kvd.metadata" (list . "node" "-auth") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
immutable: true
data:
  {{- range list "admin-password" "archiver-password" "monitor-password" "peer-secret" }}
  {{ . }}: {{ get $old . | default (randBytes 32 | sha256sum | b64enc) | quote }}
  {{- end }}
{{- end }}
