{{- define "troupe.name" -}}
{{- $name := ternary .Release.Name (printf "%s-troupe" .Release.Name) (contains "troupe" .Release.Name) -}}
{{ $name | trunc 50 | trimSuffix "-" }}
{{- end }}

{{- define "troupe.labels" -}}
{app.kubernetes.io/name: troupe, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- end }}

{{- define "troupe.authSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-auth" (include "troupe.name" .)) }}
{{- end }}

{{- define "troupe.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "troupe.name" .)) }}
{{- end }}

{{/* Settings shared by all pods. Service links are off, because a service named troupe would set TROUPE_PORT. */}}
{{- define "troupe.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "troupe.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
