{{- if .Values.networkPolicy.enabled }}
{{- $ports := .Values.ports }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "troupe.name" . }}
  labels: {{ include "troupe.labels" . }}
spec:
  podSelector:
    matchLabels: {{ include "troupe.labels" . }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{ include "troupe.labels" . }}
    - from:
        - podSelector:
            matchLabels: {{ include "troupe.jobLabels" . }}
        {{- range .Values.networkPolicy.clientsFrom }}
        - {{ toJson . }}
        {{- end }}
      ports: [{port: {{ $ports.redis }}}, {port: {{ $ports.clusterMode }}}]
    {{- with .Values.networkPolicy.consoleFrom }}
    - from: {{ toJson . }}
      ports: [{port: {{ $ports.console }}}]
    {{- end }}
{{- end }}
