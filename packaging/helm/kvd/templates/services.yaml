{{- /* SPDX-License-Identifier: Apache-2.0 */}}
# Gives each pod its name. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "kvd.metadata" (list . "node" "-peer") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "kvd.selector" (list . "node") | nindent 4 }}
  ports:
    - {name: client, port: 7001, targetPort: client}
    - {name: peer, port: 7101, targetPort: peer}
---
# A native client gets the cluster map here, and then connects to the pods.
apiVersion: v1
kind: Service
metadata:
  {{- include "kvd.metadata" (list . "node" "") | nindent 2 }}
spec:
  {{- if .Values.redis.enabled }}
  # A pod has one readiness, which here needs a quorum. Eventual requests and the status page must work without one.
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    {{- include "kvd.selector" (list . "node") | nindent 4 }}
  ports:
    - {name: client, port: 7001, targetPort: client}
    - {name: http, port: 7201, targetPort: http}
    {{- if .Values.redis.enabled }}
    # For databases of level available, which the last node serves.
    - {name: redis, port: 6379, targetPort: redis}
    {{- end }}
{{- if .Values.redis.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "kvd.metadata" (list . "node" "-redis") | nindent 2 }}
  annotations: {{ toJson .Values.redis.serviceAnnotations }}
spec:
  type: {{ .Values.redis.serviceType }}
  selector:
    {{- include "kvd.selector" (list . "node") | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
{{- end }}
