{{- define "troupe.name" -}}
{{- $name := ternary .Release.Name (printf "%s-troupe" .Release.Name) (contains "troupe" .Release.Name) -}}
{{ $name | trunc 50 | trimSuffix "-" }}
{{- end }}

{{- define "troupe.labels" -}}
{app.kubernetes.io/name: troupe, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- end }}

{{- define "troupe.jobLabels" -}}
{app.kubernetes.io/name: troupe-shrink, app.kubernetes.io/instance: {{ quote .Release.Name }}}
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

{{- define "troupe.clientTLSSecret" -}}
{{ .Values.clientTLS.existingSecret | default (printf "%s-client-tls" (include "troupe.name" .)) }}
{{- end }}

{{/* The part of a service's full DNS name that follows the service's own name. */}}
{{- define "troupe.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/*
The text of a setting's value. Helm reads every number from a file or an earlier release as a float, which it would
print as 1e+08, and YAML reads yes and no as booleans.
*/}}
{{- define "troupe.setting" -}}
{{- if kindIs "bool" . }}{{ ternary "yes" "no" . }}
{{- else if kindIs "string" . }}{{ . }}
{{- else }}{{ toJson . }}
{{- end }}
{{- end }}

{{/* The values that decide how a client, such as the job that drains pods, connects to the cluster. */}}
{{- define "troupe.clientSettings" -}}
{{ toJson (list .Values.ports.redis .Values.clientTLS) }}
{{- end }}

{{/*
Annotations that make Helm create a secret and then leave it alone. It must outlive the release, because the volumes do
and the data on them needs the same credentials. Nor may a rollback bring back credentials that have been rotated.
*/}}
{{- define "troupe.createOnce" -}}
{helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "-1"}
{{- end }}
