package metrics

import (
	"fmt"
	"io"

	"github.com/troupedb/troupe/gateway/admin/health"
)

// severities maps finding levels to the severity labels that Alertmanager routes conventionally use.
var severities = map[health.Level]string{health.Warn: "warning", health.Critical: "critical"}

// rules lists the Prometheus alerting rules. The cluster evaluates its own health, so the first rule simply forwards
// its alerts. The other rules cover failures that may keep the cluster from raising an alert itself, and
// escalate a warning about backups that nobody has acted on.
var rules = []struct{ name, query, duration, severity, summary, action string }{
	{"TroupeAlert", `max by (job, name, severity) (troupe_alert) == 1`, "0s", "{{ $labels.severity }}",
		"Troupe has raised the alert {{ $labels.name }}.", "Run `troupe cluster status --host HOST --port PORT` or " +
			"open the console of any node to see the impact and the suggested action."},
	{"TroupeNodeDown", `up == 0 and on (job, instance) max_over_time(troupe_build_info[1d])`, "1m", "warning",
		"Prometheus cannot scrape {{ $labels.instance }}.", "Run `troupe cluster status --host HOST --port PORT` " +
			"against another node. It says whether the keys are available, and whether to restart the node."},
	{"TroupeClusterDown", `max by (job) (up) == 0 and on (job) max_over_time(troupe_build_info[1d])`, "1m", "critical",
		"Prometheus cannot scrape any node of {{ $labels.job }}.", "Start the nodes that have a --dir, in any order. " +
			"Before you start any others, run `troupe cluster status --host HOST --port PORT`. If no node has a " +
			"--dir, first start the one with the newest dump.rdb."},
	{"TroupeKeysUnavailable", `redis_cluster_state == 0 and on (job, instance) troupe_build_info`, "30s", "critical",
		"{{ $labels.instance }} cannot serve some keys.",
		"Run `troupe cluster status --host HOST --port PORT`, which says whether to restart or remove each node."},
	// The threshold is twice the longest backup-interval.
	{"TroupeBackupStale",
		`min by (job) (troupe_backup_point_age_seconds) > 7200 unless on (job) troupe_standby_enabled == 1`,
		"0s", "critical",
		"{{ $labels.job }} has taken no restore point for {{ $value | humanizeDuration }}.",
		"Run `troupe cluster status --host HOST --port PORT`, which says why backups have stopped."},
	{"TroupeStandbyStale", `min by (job) (troupe_standby_lag_seconds) > 7200`, "0s", "critical",
		"The standby {{ $labels.job }} is {{ $value | humanizeDuration }} behind.",
		"Run `troupe standby status --host HOST --port PORT`, which says why it gets no restore points."},
}

// Rules writes a Prometheus rule file as YAML.
func Rules(w io.Writer) error {
	text := "groups:\n- name: troupe\n  rules:\n"
	for _, r := range rules {
		text += fmt.Sprintf("  - alert: %s\n    expr: %q\n    for: %s\n    labels:\n      severity: %q\n"+
			"    annotations:\n      summary: %q\n      description: %q\n",
			r.name, r.query, r.duration, r.severity, r.summary, r.action)
	}
	_, err := io.WriteString(w, text)
	return err
}
