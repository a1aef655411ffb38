{{- /* A pod cannot tell whether it is replaced or removed, and the others would wait for it. So those that go are
drained first. The job is left out where it is known that none goes: an upgrade must be able to mend a broken cluster. */}}
{{- $name := include "troupe.name" . }}
{{- $before := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and .Release.IsUpgrade (int .Values.replicas) (or (not $before) (gt (int $before.spec.replicas) (int .Values.replicas))) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-shrink
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  template:
    spec:
      {{- include "troupe.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: shrink
          {{- include "troupe.container" . | nindent 10 }}
          args: [cluster, shrink, {{ quote .Values.replicas }}, --host={{ $name }}, --port={{ .Values.ports.redis }}]
          env:
            - {name: TROUPE_PASS, valueFrom: {secretKeyRef: {name: {{ include "troupe.authSecret" . }}, key: password}}}
{{- end }}
