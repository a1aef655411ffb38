package metrics

import (
	"fmt"
	"io"

	"github.com/troupedb/troupe/gateway/admin/health"
)

// severities are the levels of findings as Alertmanager's routes usually name them.
var severities = map[health.Level]string{health.Warn: "warning", health.Critical: "critical"}

// rules are few, as the cluster judges itself: the first hands on all of its alerts. The others are for when it cannot.
var rules = []struct{ name, query, lasting, severity, summary, cure string }{
	{"TroupeAlert", `max by (job, name, severity) (troupe_alert) == 1`, "0s", "{{ $labels.severity }}",
		"Troupe has raised the alert {{ $labels.name }}.", "`troupe cluster status --host HOST --port PORT` and the page of any node say what it costs, and what helps."},
	{"TroupeNodeDown", `up == 0 and on (job, instance) max_over_time(troupe_build_info[1d])`, "1m", "warning",
		"{{ $labels.instance }} does not answer Prometheus.", "Start it again. `troupe cluster status --host HOST --port PORT` at another node says whether its keys are served."},
	{"TroupeClusterDown", `max by (job) (up) == 0 and on (job) max_over_time(troupe_build_info[1d])`, "1m", "critical",
		"No node of {{ $labels.job }} answers Prometheus.", "Start the nodes again, in any order."},
	{"TroupeKeysUnavailable", `redis_cluster_state == 0 and on (job, instance) troupe_build_info`, "30s", "critical",
		"{{ $labels.instance }} cannot answer for all keys.", "Start again the nodes that `troupe cluster status --host HOST --port PORT` names."},
}

// Rules writes a file of alerting rules for Prometheus, as YAML.
func Rules(w io.Writer) error {
	text := "groups:\n- name: troupe\n  rules:\n"
	for _, r := range rules {
		text += fmt.Sprintf("  - alert: %s\n    expr: %q\n    for: %s\n    labels:\n      severity: %q\n    annotations:\n      summary: %q\n      description: %q\n",
			r.name, r.query, r.lasting, r.severity, r.summary, r.cure)
	}
	_, err := io.WriteString(w, text)
	return err
}
