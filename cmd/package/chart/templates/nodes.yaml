{{- $name := include "troupe.name" . -}}
{{- $domain := include "troupe.domain" . -}}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.clientTLS.enabled -}}
{{- $running := dig "metadata" "annotations" dict (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
# This setting is not part of the pods' template, because a change of that would restart the pods that remain after
# scaling. A single pod without persistence would then lose all keys.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-bootstrap
  labels: {{ include "troupe.labels" . }}
data:
  expect: {{ .Values.replicas | min 3 | max 1 | quote }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "troupe.labels" . }}
  annotations: # checks.yaml compares the values of the next upgrade with these.
    troupe/members: {{ .Values.replicas | int | default (get $running "troupe/members") | quote }}
    troupe/persistence: {{ toJson .Values.persistence | quote }}
    troupe/gossip-port: {{ .Values.ports.gossip | quote }}
    troupe/client-settings: {{ include "troupe.clientSettings" . | quote }}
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
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | int }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson . }}
      {{- else }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "troupe.labels" . }}
      {{- end }}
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
            - --zone=$(POD_ZONE)
            - --bind={{ .Values.bind }}
            - --unixsocket=/tmp/troupe.sock
            - --advertise=$(POD_IP)
            - --join={{ $name }}-nodes.{{ $domain }}:{{ .Values.ports.gossip }}
            - --bootstrap-expect=$(BOOTSTRAP_EXPECT)
            # Pods that are added during an outage must not create a second cluster.
            - --bootstrap-from={{ $name }}-0,{{ $name }}-1,{{ $name }}-2
            {{- with .Values.shards }}
            - --shards={{ . }}
            {{- end }}
            - --replication-factor={{ .Values.replicationFactor }}
            {{- range $port, $number := omit .Values.ports "redis" }}
            - --{{ kebabcase $port }}-port={{ $number }}
            {{- end }}
            {{- if .Values.clientTLS.enabled }}
            - --port=0
            - --tls-port={{ .Values.ports.redis }}
            - --tls-cluster=yes
            - --tls-cert-file=/secrets/client-tls/tls.crt
            - --tls-key-file=/secrets/client-tls/tls.key
            - --tls-ca-cert-file=/secrets/client-tls/ca.crt
            - --tls-auth-clients={{ ternary "yes" "no" .Values.clientTLS.requireClientCertificates }}
            {{- else }}
            - --port={{ .Values.ports.redis }}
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
            - {{ printf "--%s=%s" $flag (include "troupe.setting" $value) | quote }}
            {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: BOOTSTRAP_EXPECT, valueFrom: {configMapKeyRef: {name: {{ $name }}-bootstrap, key: expect}}}
            - name: POD_ZONE
              valueFrom: {fieldRef: {fieldPath: {{ printf "metadata.labels['%s']" .Values.zoneLabel | quote }}}}
            - name: TROUPE_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: {{ include "troupe.tlsSecret" . }}, key: cluster-secret}}
            # These let `kubectl exec POD -- troupe cluster status` connect and authenticate. Unlike a variable, the
            # file follows changes to the secret.
            - {name: TROUPE_SOCKET, value: /tmp/troupe.sock}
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
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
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
                command: [troupe, cluster, await-stop, "--remaining={{ $name }}-ready.{{ $domain }}."]
          readinessProbe:
            httpGet: {path: /ready, port: {{ .Values.ports.console }}, scheme: {{ $scheme }}}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /health, port: {{ .Values.ports.console }}, scheme: {{ $scheme }}}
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
            {{- if .Values.clientTLS.enabled }}
            - {name: client-tls, mountPath: /secrets/client-tls, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
        {{- if .Values.clientTLS.enabled }}
        - {name: client-tls, secret: {secretName: {{ include "troupe.clientTLSSecret" . }}}}
        {{- end }}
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
