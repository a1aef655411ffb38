{{- /* The secrets outlive the release, because its volumes do and the data on them needs the same credentials. */}}
{{- if not .Values.auth.existingSecret }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace (include "troupe.authSecret" .) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "troupe.authSecret" . }}
  labels: {{ include "troupe.labels" . }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- $generated := dig "data" "password" (randAlphaNum 32 | b64enc) $existing }}
  password: {{ .Values.auth.password | toString | b64enc | default $generated | quote }}
{{- end }}
{{- if not .Values.tls.existingSecret }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "troupe.tlsSecret" . }}
  labels: {{ include "troupe.labels" . }}
  annotations: {helm.sh/resource-policy: keep}
{{- with lookup "v1" "Secret" .Release.Namespace (include "troupe.tlsSecret" .) }}
data: {{ toJson .data }}
{{- else }}
{{- $ca := genCA "troupe" 3650 }}
{{- $node := genSignedCert .Values.tls.name nil (list .Values.tls.name) 3650 $ca }}
data:
  cluster-secret: {{ randBytes 32 | b64enc }}
  ca.crt: {{ b64enc $ca.Cert }}
  tls.crt: {{ b64enc $node.Cert }}
  tls.key: {{ b64enc $node.Key }}
{{- end }}
{{- end }}
{{- if and .Values.clientTLS.enabled (not .Values.clientTLS.existingSecret) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "troupe.clientTLSSecret" . }}
  labels: {{ include "troupe.labels" . }}
  annotations: {helm.sh/resource-policy: keep}
{{- with lookup "v1" "Secret" .Release.Namespace (include "troupe.clientTLSSecret" .) }}
data: {{ toJson .data }}
{{- else }}
{{- $name := include "troupe.name" . }}
{{- $service := printf "%s.%s" $name .Release.Namespace }}
{{- $names := list $name $service (print $service ".svc") (print $name "." (include "troupe.domain" .)) "localhost" }}
{{- $ca := genCA "troupe-clients" 3650 }}
{{- $server := genSignedCert $name (list "127.0.0.1") $names 3650 $ca }}
data:
  ca.crt: {{ b64enc $ca.Cert }}
  tls.crt: {{ b64enc $server.Cert }}
  tls.key: {{ b64enc $server.Key }}
{{- end }}
{{- end }}
