groups:
- name: troupe
  rules:
  - alert: TroupeAlert
    expr: "max by (job, name, severity) (troupe_alert) == 1"
    for: 0s
    labels:
      severity: "{{ $labels.severity }}"
    annotations:
      summary: "{{ $labels.job }} has raised the alert {{ $labels.name }}.{{ $nodes := `` }}{{ range query `count by (node_name, job, name) (troupe_alert_node)` | sortByLabel `node_name` }}{{ if ne .Labels.job $labels.job }}{{ continue }}{{ end }}{{ if ne .Labels.name $labels.name }}{{ continue }}{{ end }}{{ if $nodes }}{{ $nodes = print $nodes `, ` }}{{ end }}{{ $nodes = print $nodes .Labels.node_name }}{{ end }}{{ with $nodes }} Nodes: {{ . }}.{{ end }}"
      description: "Run `troupe cluster status --host HOST --port PORT` or open the console of any node to see the impact and the suggested action."
      runbook_url: "https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#{{ $labels.name }}"
  - alert: TroupeNodeDown
    expr: "up == 0 and on (job, instance) max_over_time(troupe_build_info[1d])"
    for: 1m
    labels:
      severity: "warning"
    annotations:
      summary: "Prometheus cannot scrape {{ $labels.instance }}."
      description: "Run `troupe cluster status --host HOST --port PORT` against another node. It says whether the keys are available, and whether to restart the node."
      runbook_url: "https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#node_down"
  - alert: TroupeClusterDown
    expr: "max by (job) (up) == 0 and on (job) max_over_time(troupe_build_info[1d])"
    for: 1m
    labels:
      severity: "critical"
    annotations:
      summary: "Prometheus cannot scrape any node of {{ $labels.job }}."
      description: "Start the nodes that have a --dir, in any order. Before you start any others, run `troupe cluster status --host HOST --port PORT`. If no node has a --dir, first start the one with the newest dump.rdb."
      runbook_url: "https://github.com/troupedb/troupe/blob/main/docs/operating/backup.md#restart-the-whole-cluster"
  - alert: TroupeKeysUnavailable
    expr: "count by (job) (redis_cluster_state == 0 and on (job, instance) troupe_build_info) unless on (job) troupe_alert{severity=\"critical\", name=~\"no_quorum|shards_unavailable|node_stalled|node_waiting\"}"
    for: 30s
    labels:
      severity: "critical"
    annotations:
      summary: "{{ $labels.job }} cannot serve some keys.{{ $nodes := `` }}{{ range query `count by (instance, job) (redis_cluster_state == 0 and on (job, instance) troupe_build_info)` | sortByLabel `instance` }}{{ if ne .Labels.job $labels.job }}{{ continue }}{{ end }}{{ if $nodes }}{{ $nodes = print $nodes `, ` }}{{ end }}{{ $nodes = print $nodes .Labels.instance }}{{ end }}{{ with $nodes }} Nodes: {{ . }}.{{ end }}"
      description: "Run `troupe cluster status --host HOST --port PORT`, which says whether to restart or remove each node."
      runbook_url: "https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#shards_unavailable"
  - alert: TroupeDiskAlmostFull
    expr: "troupe_disk_used_ratio > 0.95 unless on (job) troupe_alert{name=\"disk_full\"}"
    for: 1m
    labels:
      severity: "critical"
    annotations:
      summary: "The disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full."
      description: "Free up space or add a node. A node with a full disk gives up its shards or refuses writes."
      runbook_url: "https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#disk"
  - alert: TroupeCertificateExpiring
    expr: "min by (job) (troupe_certificate_expiry_timestamp_seconds - time() < 3 * 86400)"
    for: 0s
    labels:
      severity: "critical"
    annotations:
      summary: "A certificate of {{ $labels.job }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}.{{ $nodes := `` }}{{ range query `count by (instance, job) (troupe_certificate_expiry_timestamp_seconds - time() < 3 * 86400)` | sortByLabel `instance` }}{{ if ne .Labels.job $labels.job }}{{ continue }}{{ end }}{{ if $nodes }}{{ $nodes = print $nodes `, ` }}{{ end }}{{ $nodes = print $nodes .Labels.instance }}{{ end }}{{ with $nodes }} Nodes: {{ . }}.{{ end }}"
      description: "Run `troupe cluster status --host HOST --port PORT`, which names the file to renew."
      runbook_url: "https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#certificate"
  - alert: TroupeBackupStale
    expr: "min by (job) (troupe_backup_point_age_seconds) > 7200 unless on (job) troupe_standby_enabled == 1"
    for: 0s
    labels:
      severity: "critical"
    annotations:
      summary: "{{ $labels.job }} has taken no restore point for {{ $value | humanizeDuration }}."
      description: "Run `troupe cluster status --host HOST --port PORT`, which says why backups have stopped."
      runbook_url: "https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#backup_behind"
  - alert: TroupeBackupsOff
    expr: "max by (job) (troupe_backup_enabled) == 0 and on (job) max_over_time(troupe_backup_enabled[7d]) == 1"
    for: 5m
    labels:
      severity: "critical"
    annotations:
      summary: "The backups of {{ $labels.job }} have been turned off."
      description: "Give the nodes their backup-url again. If it was removed on purpose, silence this alert for a week."
      runbook_url: "https://github.com/troupedb/troupe/blob/main/docs/operating/backup.md#turn-backups-on"
  - alert: TroupeStandbyStale
    expr: "min by (job) (troupe_standby_lag_seconds) > 7200"
    for: 0s
    labels:
      severity: "critical"
    annotations:
      summary: "The standby {{ $labels.job }} is {{ $value | humanizeDuration }} behind."
      description: "Run `troupe standby status --host HOST --port PORT`, which says why it gets no restore points."
      runbook_url: "https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#standby_behind"
