# Cases for `promtool test rules`. TestRules provides rules.yaml.
rule_files: [rules.yaml]
tests:
  - name: an outage that several nodes report raises one alert, which names the missing nodes
    input_series:
      - series: 'redis_cluster_state{job="a", instance="h1"}'
        values: 0x3
      - series: 'troupe_build_info{job="a", instance="h1"}'
        values: 1x3
      - series: 'redis_cluster_state{job="a", instance="h2"}'
        values: 0x3
      - series: 'troupe_build_info{job="a", instance="h2"}'
        values: 1x3
      - series: 'troupe_alert{job="a", instance="h1", name="no_quorum", severity="critical"}'
        values: 1x3
      - series: 'troupe_alert{job="a", instance="h2", name="no_quorum", severity="critical"}'
        values: 1x3
      - series: 'troupe_alert_node{job="a", instance="h1", name="no_quorum", node_name="n4"}'
        values: 1x3
      - series: 'troupe_alert_node{job="a", instance="h1", name="no_quorum", node_name="n3"}'
        values: 1x3
      - series: 'troupe_alert_node{job="a", instance="h2", name="no_quorum", node_name="n3"}'
        values: 1x3
      - series: 'troupe_alert_node{job="b", instance="h9", name="no_quorum", node_name="n9"}'
        values: 1x3
      - series: 'troupe_alert_node{job="a", instance="h1", name="disk", node_name="n1"}'
        values: 1x3
      - series: 'troupe_alert{job="a", instance="h1", name="import", severity="warning"}'
        values: 1x3
    promql_expr_test:
      - expr: count by (job) (ALERTS{severity="critical"})
        eval_time: 2m
        exp_samples: [{labels: '{job="a"}', value: 1}]
    alert_rule_test:
      - alertname: TroupeAlert
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: a, name: no_quorum, severity: critical}
            exp_annotations:
              summary: 'a has raised the alert no_quorum. Nodes: n3, n4.'
              description: >-
                Run `troupe cluster status --host HOST --port PORT` or open the console of any node to see the impact
                and the suggested action.
              runbook_url: https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#no_quorum
          - exp_labels: {job: a, name: import, severity: warning}
            exp_annotations:
              summary: 'a has raised the alert import.'
              description: >-
                Run `troupe cluster status --host HOST --port PORT` or open the console of any node to see the impact
                and the suggested action.
              runbook_url: https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#import

  - name: an outage that no node reports raises one alert
    input_series:
      - series: 'redis_cluster_state{job="a", instance="h1"}'
        values: 0x3
      - series: 'troupe_build_info{job="a", instance="h1"}'
        values: 1x3
      - series: 'redis_cluster_state{job="a", instance="h2"}'
        values: 0x3
      - series: 'troupe_build_info{job="a", instance="h2"}'
        values: 1x3
    promql_expr_test:
      - expr: count by (job) (ALERTS{severity="critical"})
        eval_time: 2m
        exp_samples: [{labels: '{job="a"}', value: 1}]
    alert_rule_test:
      - alertname: TroupeKeysUnavailable
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: a, severity: critical}
            exp_annotations:
              summary: 'a cannot serve some keys. Nodes: h1, h2.'
              description: >-
                Run `troupe cluster status --host HOST --port PORT`, which says whether to restart or remove each node.
              runbook_url: https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#shards_unavailable

  - name: a disk is almost full
    input_series:
      - series: 'troupe_disk_used_ratio{job="a", instance="h1"}'
        values: 0.97x3
      - series: 'troupe_disk_used_ratio{job="a", instance="h2"}'
        values: 0.9x3
      - series: 'troupe_disk_used_ratio{job="b", instance="h9"}'
        values: 1x3
      - series: 'troupe_alert{job="b", instance="h8", name="disk_full", severity="critical"}'
        values: 1x3
    alert_rule_test:
      - alertname: TroupeDiskAlmostFull
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: a, instance: h1, severity: critical}
            exp_annotations:
              summary: 'The disk of h1 is 97% full.'
              description: >-
                Free up space or add a node. A node with a full disk gives up its shards or refuses writes.
              runbook_url: https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#disk

  - name: certificates expire
    input_series:
      - series: 'troupe_certificate_expiry_timestamp_seconds{job="a", instance="h1"}'
        values: 3720x3
      - series: 'troupe_certificate_expiry_timestamp_seconds{job="a", instance="h2"}'
        values: 86400x3
      - series: 'troupe_certificate_expiry_timestamp_seconds{job="a", instance="h3"}'
        values: 864000x3
      - series: 'troupe_certificate_expiry_timestamp_seconds{job="b", instance="h9"}'
        values: 60x3
    alert_rule_test:
      - alertname: TroupeCertificateExpiring
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: a, severity: critical}
            exp_annotations:
              summary: 'A certificate of a expires in 1h 0m 0s. Nodes: h1, h2.'
              description: >-
                Run `troupe cluster status --host HOST --port PORT`, which names the file to renew.
              runbook_url: https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#certificate
          - exp_labels: {job: b, severity: critical}
            exp_annotations:
              summary: 'A certificate of b has expired. Nodes: h9.'
              description: >-
                Run `troupe cluster status --host HOST --port PORT`, which names the file to renew.
              runbook_url: https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#certificate

  - name: backups are turned off, as opposed to on for some nodes or never on
    interval: 1m
    input_series:
      - series: 'troupe_backup_enabled{job="a", instance="h1"}'
        values: 1 stale
      - series: 'troupe_backup_enabled{job="a", instance="h2"}'
        values: _ 0x10
      - series: 'troupe_backup_enabled{job="b", instance="h7"}'
        values: 1 0x10
      - series: 'troupe_backup_enabled{job="b", instance="h8"}'
        values: 1x11
      - series: 'troupe_backup_enabled{job="c", instance="h9"}'
        values: 0x11
    alert_rule_test:
      - alertname: TroupeBackupsOff
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: a, severity: critical}
            exp_annotations:
              summary: 'The backups of a have been turned off.'
              description: >-
                Give the nodes their backup-url again. If it was removed on purpose, silence this alert for a week.
              runbook_url: https://github.com/troupedb/troupe/blob/main/docs/operating/backup.md#turn-backups-on
