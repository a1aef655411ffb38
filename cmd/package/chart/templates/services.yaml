# The service for clients. Any node serves any key.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "troupe.name" . }}
  labels: {{ include "troupe.labels" . }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{ include "troupe.labels" . }}
  ports:
    - {name: redis, port: {{ .Values.ports.redis }}}
    - {name: cluster-mode, port: {{ .Values.ports.clusterMode }}}
---
# The headless service through which nodes discover each other, even before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "troupe.name" . }}-nodes
  labels: {{ include "troupe.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "troupe.labels" . }}
  ports:
    - {name: console, port: {{ .Values.ports.console }}}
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
{{- end }}
