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
