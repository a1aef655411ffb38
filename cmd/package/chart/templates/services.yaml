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
---
# This headless service lists only the pods that are ready and are not terminating. If it is empty, all pods are being
# stopped, so a terminating pod need not wait for the others.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "troupe.name" . }}-ready
  labels: {{ include "troupe.labels" . }}
spec:
  clusterIP: None
  selector: {{ include "troupe.labels" . }}
