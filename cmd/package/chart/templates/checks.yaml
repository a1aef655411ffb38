{{- /* These checks go beyond values.schema.json. They run before anything is changed. */}}
{{- if ne (len (values .Values.ports | toStrings | uniq)) (len .Values.ports) }}
{{- fail "the values under ports must all differ" }}
{{- end }}
{{- $managed := list
  "actor-port" "advertise" "backup-url" "bind" "bootstrap-expect" "bootstrap-from" "cluster" "cluster-mode-port"
  "console-port" "dir" "gossip-port" "isolated" "join" "name" "peer-port" "port" "replication-factor" "requirepass"
  "requirepass-file" "shards" "tls-auth-clients" "tls-ca" "tls-ca-cert-file" "tls-cert" "tls-cert-file" "tls-cluster"
  "tls-dir" "tls-key" "tls-key-file" "tls-name" "tls-port" "unixsocket" "zone"
}}
{{- range $flag, $_ := .Values.config }}
{{- if has $flag $managed }}
{{- fail (printf "config.%s cannot be set, because the chart sets it; see values.yaml for the value to use" $flag) }}
{{- end }}
{{- end }}
{{- $name := include "troupe.name" . }}
{{- $current := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- with dig "metadata" "annotations" dict $current }}
{{- $replicas := int $.Values.replicas }}
{{- $members := int (get . "troupe/members") }}
{{- $shrinks := and $replicas (lt $replicas $members) }}
{{- if ne (get . "troupe/persistence") (toJson $.Values.persistence) }}
{{- fail "persistence cannot be changed by an upgrade; for larger volumes, see \"On Kubernetes\" in the scaling guide" }}
{{- else if ne (get . "troupe/gossip-port") (toString $.Values.ports.gossip) }}
{{- fail "ports.gossip cannot be changed, because the new pods would not find the running ones" }}
{{- else if and $shrinks (not $current.spec.replicas) }}
{{- fail (printf "the cluster has %d stopped nodes; set replicas=%[1]d first, so that they can be drained" $members) }}
{{- else if and $shrinks (ne (get . "troupe/client-settings") (include "troupe.clientSettings" $)) }}
{{- fail "lower replicas and change clientTLS or ports.redis in separate upgrades" }}
{{- end }}
{{- end }}
