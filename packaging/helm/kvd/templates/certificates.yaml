{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- if and .Values.tls.enabled .Values.tls.certManager.enabled }}
{{- $name := include "kvd.name" . }}
{{- if not .Values.tls.certManager.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "kvd.metadata" (list . "node" "-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "kvd.metadata" (list . "node" "-ca") | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $name }} CA
  secretName: {{ $name }}-ca
  duration: 87600h
  # With the same key, certificates from before a renewal stay valid.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: {{ $name }}-self-signed, kind: Issuer}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "kvd.metadata" (list . "node" "-ca") | nindent 2 }}
spec:
  ca: {secretName: {{ $name }}-ca}
---
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "kvd.metadata" (list . "node" "") | nindent 2 }}
spec:
  commonName: {{ $name }}
  secretName: {{ include "kvd.tlsSecret" . | quote }}
  # kvctl doctor warns 30 days before a certificate expires.
  duration: 4320h
  renewBefore: 1440h
  privateKey: {algorithm: ECDSA, size: 256}
  usages: [digital signature, server auth, client auth]
  uris: ["kvd-node:*"]
  dnsNames:
    - "*.{{ include "kvd.domain" . }}"
    {{- range list $name (printf "%s-redis" $name) }}
    - {{ . }}
    - {{ . }}.{{ $.Release.Namespace }}
    - {{ . }}.{{ $.Release.Namespace }}.svc
    - {{ . }}.{{ include "kvd.suffix" $ }}
    {{- end }}
    {{- $addresses := list }}
    {{- range .Values.tls.certManager.sharedNames }}
    {{- if regexMatch "^[0-9.]+$" . }}
    {{- $addresses = append $addresses . }}
    {{- else }}
    - {{ quote . }}
    {{- end }}
    {{- end }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  issuerRef: {{ .Values.tls.certManager.issuerRef | default (dict "name" (printf "%s-ca" $name) "kind" "Issuer") | toJson }}
{{- end }}
