{{- /*
This job drains the pods that a scale-down removes. A terminating pod cannot tell whether it is being restarted or
removed, so the other nodes would otherwise wait for it to return. The job is omitted if the upgrade is known to remove
no pods, because it must be possible to upgrade a broken cluster.
*/}}
{{- $name := include "troupe.name" . }}
{{- $current := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $replicas := int .Values.replicas }}
{{- if and .Release.IsUpgrade $replicas (or (not $current) (gt (int $current.spec.replicas) $replicas)) }}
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
          args:
            - cluster
            - shrink
            - {{ quote .Values.replicas }}
            - --force={{ .Values.forceShrink | default false }}
            - --host={{ $name }}
            - --port={{ .Values.ports.redis }}
          env:
            - {name: TROUPE_USER, value: {{ .Values.auth.user | default "" | quote }}}
            - name: TROUPE_PASS
              valueFrom: {secretKeyRef: {name: {{ include "troupe.authSecret" . }}, key: password}}
{{- end }}
