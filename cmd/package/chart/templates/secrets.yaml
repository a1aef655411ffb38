{{- /* Both outlive the release, as its volumes do: the cluster on those has this password. */}}
{{- if not .Values.auth.existingSecret }}
{{- $before := lookup "v1" "Secret" .Release.Namespace (include "troupe.authSecret" .) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "troupe.authSecret" . }}
  labels: {{ include "troupe.labels" . }}
  annotations: {helm.sh/resource-policy: keep}
data:
  password: {{ .Values.auth.password | toString | b64enc | default (dig "data" "password" (randAlphaNum 32 | b64enc) $before) | quote }}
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
{{- $authority := genCA "troupe" 3650 }}
{{- $node := genSignedCert .Values.tls.name nil (list .Values.tls.name) 3650 $authority }}
data:
  cluster-secret: {{ randBytes 32 | b64enc }}
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $node.Cert }}
  tls.key: {{ b64enc $node.Key }}
{{- end }}
{{- end }}
