{{- /*
This job drains the pods that a scale-down removes. A terminating pod cannot tell whether it is being restarted or
removed, so the other nodes would otherwise wait for it to return.

An upgrade that is known to remove no pods does not run the job, because it must be possible to upgrade a broken cluster.
A rollback runs the hooks that were stored with its target, so every revision must have the job for that. --running then
lets it succeed on a broken cluster if no pod would be removed.
*/}}
{{- $name := include "troupe.name" . }}
{{- $current := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $replicas := int .Values.replicas }}
{{- $shrinks := and .Release.IsUpgrade (or (not $current) (gt (int $current.spec.replicas) $replicas)) }}
{{- if $replicas }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-shrink
  annotations:
    helm.sh/hook: {{ ternary "pre-upgrade,pre-rollback" "pre-rollback" $shrinks }}
    # A job that outlived a failed upgrade could later drain a pod that is wanted again.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2
  template:
    metadata:
      labels: {{ include "troupe.jobLabels" . }}
    spec:
      {{- include "troupe.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: shrink
          {{- include "troupe.container" . | nindent 10 }}
          args:
            - cluster
            - shrink
            - {{ quote $replicas }}
            - --stateful-set
            - --yes
            - --force={{ .Values.forceShrink }}
            - --running={{ $name }}-nodes.{{ include "troupe.domain" . }}.
            - --host={{ $name }}.{{ .Release.Namespace }}.svc
            - --port={{ .Values.ports.redis }}
            {{- if .Values.clientTLS.enabled }}
            - --tls
            - --cacert=/secrets/client-tls/ca.crt
            {{- if .Values.clientTLS.requireClientCertificates }}
            - --cert=/secrets/client-tls/tls.crt
            - --key=/secrets/client-tls/tls.key
            {{- end }}
            {{- end }}
          env:
            - {name: TROUPE_USER, value: {{ .Values.auth.user | default "" | quote }}}
            - name: TROUPE_PASS
              valueFrom: {secretKeyRef: {name: {{ include "troupe.authSecret" . }}, key: password}}
          resources: {{ toJson .Values.shrinkResources }}
      {{- if .Values.clientTLS.enabled }}
          volumeMounts:
            - {name: client-tls, mountPath: /secrets/client-tls, readOnly: true}
      volumes:
        - {name: client-tls, secret: {secretName: {{ include "troupe.clientTLSSecret" . }}}}
      {{- end }}
{{- end }}
