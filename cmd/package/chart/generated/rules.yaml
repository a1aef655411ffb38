groups:
- name: troupe
  rules:
  - alert: TroupeAlert
    expr: "max by (job, name, severity) (troupe_alert) == 1"
    for: 0s
    labels:
      severity: "{{ $labels.severity }}"
    annotations:
      summary: "Troupe has raised the alert {{ $labels.name }}."
      description: "Run `troupe cluster status --host HOST --port PORT` or open the console of any node to see the impact and the suggested action."
  - alert: TroupeNodeDown
    expr: "up == 0 and on (job, instance) max_over_time(troupe_build_info[1d])"
    for: 1m
    labels:
      severity: "warning"
    annotations:
      summary: "Prometheus cannot scrape {{ $labels.instance }}."
      description: "Run `troupe cluster status --host HOST --port PORT` against another node. It says whether the keys are available, and whether to restart the node."
  - alert: TroupeClusterDown
    expr: "max by (job) (up) == 0 and on (job) max_over_time(troupe_build_info[1d])"
    for: 1m
    labels:
      severity: "critical"
    annotations:
      summary: "Prometheus cannot scrape any node of {{ $labels.job }}."
      description: "Start the nodes that have a --dir, in any order. Before you start any others, run `troupe cluster status --host HOST --port PORT`. If no node has a --dir, first start the one with the newest dump.rdb."
  - alert: TroupeKeysUnavailable
    expr: "redis_cluster_state == 0 and on (job, instance) troupe_build_info"
    for: 30s
    labels:
      severity: "critical"
    annotations:
      summary: "{{ $labels.instance }} cannot serve some keys."
      description: "Run `troupe cluster status --host HOST --port PORT`, which says whether to restart or remove each node."
  - alert: TroupeBackupStale
    expr: "min by (job) (troupe_backup_point_age_seconds) > 7200 unless on (job) troupe_standby_enabled == 1"
    for: 0s
    labels:
      severity: "critical"
    annotations:
      summary: "{{ $labels.job }} has taken no restore point for {{ $value | humanizeDuration }}."
      description: "Run `troupe cluster status --host HOST --port PORT`, which says why backups have stopped."
  - alert: TroupeStandbyStale
    expr: "min by (job) (troupe_standby_lag_seconds) > 7200"
    for: 0s
    labels:
      severity: "critical"
    annotations:
      summary: "The standby {{ $labels.job }} is {{ $value | humanizeDuration }} behind."
      description: "Run `troupe standby status --host HOST --port PORT`, which says why it gets no restore points."
