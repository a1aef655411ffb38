{{- if .Values.metrics.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "troupe.name" . }}
  labels: {{ toJson .Values.metrics.serviceMonitor.labels }}
spec:
  selector:
    matchLabels: {{ include "troupe.labels" . }}
  endpoints:
    - port: console
      {{- if .Values.clientTLS.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ include "troupe.name" . }}.{{ .Release.Namespace }}.svc
        ca: {secret: {name: {{ include "troupe.clientTLSSecret" . }}, key: ca.crt}}
      {{- end }}
{{- end }}
{{- if .Values.metrics.rules.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "troupe.name" . }}
  labels: {{ toJson .Values.metrics.rules.labels }}
spec:
  {{- .Files.Get "generated/rules.yaml" | nindent 2 }}
{{- end }}
{{- if .Values.metrics.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "troupe.name" . }}-dashboard
  labels: {{ toJson .Values.metrics.dashboard.labels }}
data:
  troupe.json: {{ .Files.Get "generated/dashboard.json" | quote }}
{{- end }}
