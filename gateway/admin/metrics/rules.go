package metrics

import (
	"fmt"
	"io"

	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// severities maps finding levels to the severity labels that Alertmanager routes conventionally use.
var severities = map[health.Level]string{health.Warn: "warning", health.Critical: "critical"}

// rule is a Prometheus alerting rule. runbook is the address of its procedure.
type rule struct{ name, query, duration, severity, summary, action, runbook string }

// Parts of the rules' queries.
const (
	cannotServe = `redis_cluster_state == 0 and on (job, instance) troupe_build_info`
	// outageAlerts selects the alerts with which the cluster itself reports that keys are unavailable.
	outageAlerts = `troupe_alert{severity="critical", name=~"no_quorum|shards_unavailable|node_stalled|node_waiting"}`
	expiresSoon  = `troupe_certificate_expiry_timestamp_seconds - time() < 3 * 86400`
)

// listNodes returns a template for a sentence, with a leading space, that lists the values of label in the result of a
// query. The query is limited to the alert's values of the labels in matching. The sentence is empty if there are no
// results. The nodes are not labels of the alert, because there would then be one alert for each of them.
func listNodes(query, label string, matching ...string) string {
	filter, values := "", ""
	for _, name := range matching {
		filter += fmt.Sprintf(`{{ if ne .Labels.%[1]s $labels.%[1]s }}{{ continue }}{{ end }}`, name)
		values += ", " + name
	}
	return fmt.Sprintf("{{ $nodes := `` }}{{ range query `count by (%[2]s%[3]s) (%[1]s)` | sortByLabel `%[2]s` }}%[4]s"+
		"{{ if $nodes }}{{ $nodes = print $nodes `, ` }}{{ end }}{{ $nodes = print $nodes .Labels.%[2]s }}{{ end }}"+
		"{{ with $nodes }} Nodes: {{ . }}.{{ end }}", query, label, values, filter)
}

// rules lists the alerting rules. The cluster evaluates its own health, so the first rule simply forwards its alerts.
// The other rules cover failures that may keep the cluster from raising an alert itself, and escalate warnings that
// nobody has acted on. A problem that affects several nodes raises only one critical alert.
var rules = []rule{
	{
		name: "TroupeAlert", query: `max by (job, name, severity) (troupe_alert) == 1`,
		duration: "0s", severity: "{{ $labels.severity }}", runbook: health.RunbookURL("{{ $labels.name }}"),
		summary: "{{ $labels.job }} has raised the alert {{ $labels.name }}." +
			listNodes("troupe_alert_node", "node_name", "job", "name"),
		action: "Run `troupe cluster status --host HOST --port PORT` or open the console of any node to see the " +
			"impact and the suggested action.",
	},
	{
		name: "TroupeNodeDown", query: `up == 0 and on (job, instance) max_over_time(troupe_build_info[1d])`,
		duration: "1m", severity: "warning", runbook: health.RunbookURL("node_down"),
		summary: "Prometheus cannot scrape {{ $labels.instance }}.",
		action: "Run `troupe cluster status --host HOST --port PORT` against another node. It says whether the keys " +
			"are available, and whether to restart the node.",
	},
	{
		name: "TroupeClusterDown", query: `max by (job) (up) == 0 and on (job) max_over_time(troupe_build_info[1d])`,
		duration: "1m", severity: "critical", runbook: suggest.GuidesURL + "backup.md#restart-the-whole-cluster",
		summary: "Prometheus cannot scrape any node of {{ $labels.job }}.",
		action: "Start the nodes that have a --dir, in any order. Before you start any others, run `troupe cluster " +
			"status --host HOST --port PORT`. If no node has a --dir, first start the one with the newest dump.rdb.",
	},
	{
		name: "TroupeKeysUnavailable", query: `count by (job) (` + cannotServe + `) unless on (job) ` + outageAlerts,
		duration: "30s", severity: "critical", runbook: health.RunbookURL("shards_unavailable"),
		summary: "{{ $labels.job }} cannot serve some keys." + listNodes(cannotServe, "instance", "job"),
		action: "Run `troupe cluster status --host HOST --port PORT`, which says whether to restart or remove each " +
			"node.",
	},
	{
		name:     "TroupeDiskAlmostFull",
		query:    `troupe_disk_used_ratio > 0.95 unless on (job) troupe_alert{name="disk_full"}`,
		duration: "1m", severity: "critical", runbook: health.RunbookURL("disk"),
		summary: "The disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full.",
		action:  "Free up space or add a node. A node with a full disk gives up its shards or refuses writes.",
	},
	{
		name: "TroupeCertificateExpiring", query: `min by (job) (` + expiresSoon + `)`,
		duration: "0s", severity: "critical", runbook: health.RunbookURL("certificate"),
		summary: "A certificate of {{ $labels.job }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}" +
			"{{ else }}has expired{{ end }}." + listNodes(expiresSoon, "instance", "job"),
		action: "Run `troupe cluster status --host HOST --port PORT`, which names the file to renew.",
	},
	{
		name: "TroupeBackupStale", // The threshold is twice the longest backup-interval.
		query: `min by (job) (troupe_backup_point_age_seconds) > 7200 ` +
			`unless on (job) troupe_standby_enabled == 1`,
		duration: "0s", severity: "critical", runbook: health.RunbookURL("backup_behind"),
		summary: "{{ $labels.job }} has taken no restore point for {{ $value | humanizeDuration }}.",
		action:  "Run `troupe cluster status --host HOST --port PORT`, which says why backups have stopped.",
	},
	{
		name: "TroupeBackupsOff", // The cluster itself does not remember that it has had a backup-url.
		query: `max by (job) (troupe_backup_enabled) == 0 ` +
			`and on (job) max_over_time(troupe_backup_enabled[7d]) == 1`,
		duration: "5m", severity: "critical", runbook: suggest.GuidesURL + "backup.md#turn-backups-on",
		summary: "The backups of {{ $labels.job }} have been turned off.",
		action:  "Give the nodes their backup-url again. If it was removed on purpose, silence this alert for a week.",
	},
	{
		name: "TroupeStandbyStale", query: `min by (job) (troupe_standby_lag_seconds) > 7200`,
		duration: "0s", severity: "critical", runbook: health.RunbookURL("standby_behind"),
		summary: "The standby {{ $labels.job }} is {{ $value | humanizeDuration }} behind.",
		action:  "Run `troupe standby status --host HOST --port PORT`, which says why it gets no restore points.",
	},
}

// Rules writes a Prometheus rule file as YAML.
func Rules(w io.Writer) error {
	text := "groups:\n- name: troupe\n  rules:\n"
	for _, r := range rules {
		text += fmt.Sprintf("  - alert: %s\n    expr: %q\n    for: %s\n    labels:\n      severity: %q\n"+
			"    annotations:\n      summary: %q\n      description: %q\n      runbook_url: %q\n",
			r.name, r.query, r.duration, r.severity, r.summary, r.action, r.runbook)
	}
	_, err := io.WriteString(w, text)
	return err
}
