{{- $namespace := .Release.Namespace }}
{{- if not (or .Values.auth.existingSecret (lookup "v1" "Secret" $namespace (include "troupe.authSecret" .))) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "troupe.authSecret" . }}
  labels: {{ include "troupe.labels" . }}
  annotations: {{ include "troupe.createOnce" . }}
data:
  password: {{ .Values.auth.password | toString | default (randAlphaNum 32) | b64enc | quote }}
{{- end }}
{{- if not (or .Values.tls.existingSecret (lookup "v1" "Secret" $namespace (include "troupe.tlsSecret" .))) }}
{{- $ca := genCA "troupe" 3650 }}
{{- $node := genSignedCert .Values.tls.name nil (list .Values.tls.name) 3650 $ca }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "troupe.tlsSecret" . }}
  labels: {{ include "troupe.labels" . }}
  annotations: {{ include "troupe.createOnce" . }}
data:
  cluster-secret: {{ randBytes 32 | b64enc }}
  ca.crt: {{ b64enc $ca.Cert }}
  tls.crt: {{ b64enc $node.Cert }}
  tls.key: {{ b64enc $node.Key }}
{{- end }}
{{- if and .Values.clientTLS.enabled (not .Values.clientTLS.existingSecret) }}
{{- if not (lookup "v1" "Secret" $namespace (include "troupe.clientTLSSecret" .)) }}
{{- $name := include "troupe.name" . }}
{{- $service := printf "%s.%s" $name $namespace }}
{{- $names := list $name $service (print $service ".svc") (print $name "." (include "troupe.domain" .)) "localhost" }}
{{- $ca := genCA "troupe-clients" 3650 }}
{{- $server := genSignedCert $name (list "127.0.0.1") $names 3650 $ca }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "troupe.clientTLSSecret" . }}
  labels: {{ include "troupe.labels" . }}
  annotations: {{ include "troupe.createOnce" . }}
data:
  ca.crt: {{ b64enc $ca.Cert }}
  tls.crt: {{ b64enc $server.Cert }}
  tls.key: {{ b64enc $server.Key }}
{{- end }}
{{- end }}
