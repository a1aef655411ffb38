{{- $name := include "troupe.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "troupe.labels" . }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # The pods must start in parallel, because none is ready until they have a quorum. Updates still replace one pod at a
  # time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{ include "troupe.labels" . }}
  template:
    metadata:
      labels: {{ include "troupe.labels" . }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "troupe.pod" . | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ include "troupe.labels" . }}
      {{- end }}
      containers:
        - name: troupe
          {{- include "troupe.container" . | nindent 10 }}
          args:
            - --cluster={{ $name }}
            - --name=$(POD_NAME)
            - --bind={{ .Values.bind }}
            - --advertise=$(POD_IP)
            - --join={{ $name }}-nodes:{{ .Values.ports.gossip }}
            # Capped at three, so that scaling a cluster of three or more nodes does not restart its pods.
            - --bootstrap-expect={{ .Values.replicas | min 3 | max 1 }}
            {{- with .Values.shards }}
            - --shards={{ . }}
            {{- end }}
            - --replication-factor={{ .Values.replicationFactor }}
            {{- range $port, $number := .Values.ports }}
            - --{{ ternary "port" (printf "%s-port" (kebabcase $port)) (eq $port "redis") }}={{ $number }}
            {{- end }}
            {{- if .Values.persistence.enabled }}
            - --dir=/data/node
            {{- else }}
            - --dir=
            - --save=
            {{- end }}
            - --requirepass-file=/secrets/auth/password
            - --tls-ca=/secrets/tls/ca.crt
            - --tls-cert=/secrets/tls/tls.crt
            - --tls-key=/secrets/tls/tls.key
            - --tls-name={{ .Values.tls.name }}
            {{- with .Values.backup.url }}
            {{- if not (or (hasPrefix "s3://" .) (and $.Values.backup.existingClaim (hasPrefix "/backup/" .))) }}
            {{- fail "backup.url must be s3://bucket/prefix, or a directory under /backup with backup.existingClaim" }}
            {{- end }}
            - {{ printf "--backup-url=%s" . | quote }}
            {{- end }}
            {{- range $flag, $value := .Values.config }}
            - {{ printf "--%s=%v" $flag $value | quote }}
            {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - name: TROUPE_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: {{ include "troupe.tlsSecret" . }}, key: cluster-secret}}
            # Lets `kubectl exec POD -- troupe cluster status` authenticate. Unlike a variable, the file follows changes
            # to the secret.
            - {name: TROUPE_PASS_FILE, value: /secrets/auth/password}
            - {name: TROUPE_USER, value: {{ .Values.auth.user | default "" | quote }}}
            {{- with .Values.backup.s3 }}
            {{- with .region }}
            - {name: AWS_REGION, value: {{ quote . }}}
            {{- end }}
            {{- with .endpoint }}
            - {name: AWS_ENDPOINT_URL_S3, value: {{ quote . }}}
            {{- end }}
            {{- if .caSecret }}
            - {name: AWS_CA_BUNDLE, value: /secrets/s3/ca.crt}
            {{- end }}
            {{- end }}
          {{- with .Values.backup.s3.existingSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            {{- range $port, $number := .Values.ports }}
            - {name: {{ kebabcase $port }}, containerPort: {{ $number }}}
            {{- end }}
          # A pod that is being replaced or evicted keeps running until the cluster can spare it, and then hands off its
          # shards on SIGTERM. Readiness must not depend on that, or one failure would empty the service.
          lifecycle:
            preStop:
              exec:
                command:
                  - troupe
                  - cluster
                  - status
                  - --wait
                  - --wait-timeout={{ .Values.stopWaitSeconds | int }}s
                  - --port={{ .Values.ports.redis }}
          readinessProbe:
            httpGet: {path: /ready, port: {{ .Values.ports.console }}}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /health, port: {{ .Values.ports.console }}}
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: auth, mountPath: /secrets/auth, readOnly: true}
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
            {{- if .Values.backup.existingClaim }}
            - {name: backup, mountPath: /backup}
            {{- end }}
            {{- if .Values.backup.s3.caSecret }}
            - {name: s3-ca, mountPath: /secrets/s3, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: auth, secret: {secretName: {{ include "troupe.authSecret" . }}}}
        - {name: tls, secret: {secretName: {{ include "troupe.tlsSecret" . }}}}
        {{- with .Values.backup.existingClaim }}
        - {name: backup, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        {{- with .Values.backup.s3.caSecret }}
        - {name: s3-ca, secret: {secretName: {{ quote . }}}}
        {{- end }}
  {{- if not .Values.persistence.enabled }}
        - {name: data, emptyDir: {}}
  {{- else }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{ include "troupe.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "troupe.labels" . }}
