{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if .Values.spread.zoneFromNode }}
{{- $role := printf "%s:%s:read-zone" (include "kvd.name" .) .Release.Namespace }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "kvd.metadata" (list . "node" "") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "kvd.name" . }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
