package metrics

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// panel is a Grafana chart. In its query, {} stands for the selected nodes and [] for the rate interval.
type panel struct{ title, unit, legend, query string }

// overview lists the charts at the top of the dashboard. Below them is one chart for each metric in redisMetrics and
// troupeMetrics.
var overview = []panel{
	{"Alerts", "none", "{{name}}",
		`max by (name) (troupe_alert{}) or on () label_replace(vector(0), "name", "none", "", "")`},
	{"Nodes", "none", "{{state}}", `max by (state) (troupe_nodes{})`},
	{"In-sync replicas, including the primary", "none", "minimum", `min(troupe_replicas_in_sync{})`},
	{"Commands", "ops", "{{cmd}}", `topk(10, sum by (cmd) (rate(redis_commands_total{}[])))`},
	{"Latency (p99)", "s", "{{instance}}",
		`histogram_quantile(0.99, sum by (instance, le) (rate(troupe_request_seconds_bucket{}[])))`},
	{"Memory in use", "percentunit", "{{instance}}", `redis_memory_used_bytes{} / redis_memory_max_bytes{}`},
	{"Disk in use", "percentunit", "{{instance}}", `troupe_disk_used_ratio{}`},
	{"Time until a certificate expires", "s", "{{instance}}", `troupe_certificate_expiry_timestamp_seconds{} - time()`},
	{"Busiest shards", "ops", "shard {{shard}}", `topk(10, sum by (shard) (rate(troupe_shard_commands_total{}[])))`},
	{"Keys", "short", "{{instance}}", `sum by (instance) (troupe_shard_keys{})`},
	{"Shard moves in progress", "none", "from {{instance}}", `troupe_moves_running{}`},
	{"Shards", "none", "shards", `max(troupe_cluster_shards{})`},
	{"Age of the newest restore point", "s", "age", `min(troupe_backup_point_age_seconds{})`},
	{"Backup backlog in use", "percentunit", "{{instance}}",
		`troupe_backup_backlog_bytes{} / troupe_backup_backlog_limit_bytes{}`},
	{"Standby lag", "s", "lag", `min(troupe_standby_lag_seconds{})`},
}

// panel returns the metric's chart. prefix is "redis_" or "troupe_".
func (m *metric) panel(prefix string) panel {
	p := panel{m.help, "short", "{{instance}}", prefix + m.name + "{}"}
	if strings.Contains(m.name, "_bytes") {
		p.unit = "decbytes"
	}
	if m.kind == counter {
		p.title, p.query = m.help+", per second", "rate("+p.query+"[])"
	}
	return p
}

type jsonObject = map[string]any

// A Grafana dashboard is 24 columns wide.
const panelsPerRow, panelWidth, panelHeight = 3, 8, 8

var dataSource = jsonObject{"type": "prometheus", "uid": "${source}"}

// render returns the panel in Grafana's JSON model. position is the panel's index in the grid, counted row by row.
func (p *panel) render(position int) jsonObject {
	query := strings.NewReplacer("{}", `{job="$job",instance=~"$instance"}`, "[]",
		"[$__rate_interval]").Replace(p.query)
	return jsonObject{
		"id": position + 1, "type": "timeseries", "title": p.title, "datasource": dataSource,
		"gridPos": jsonObject{"x": position % panelsPerRow * panelWidth, "y": position / panelsPerRow * panelHeight,
			"w": panelWidth, "h": panelHeight},
		"fieldConfig": jsonObject{"defaults": jsonObject{"unit": p.unit}},
		"targets":     []jsonObject{{"refId": "A", "expr": query, "legendFormat": p.legend}},
	}
}

// Dashboard writes a Grafana dashboard as JSON.
func Dashboard(w io.Writer) error {
	var panels, collapsed []jsonObject
	for i := range overview {
		panels = append(panels, overview[i].render(i))
	}
	addCollapsed := func(prefix string, table []metric) {
		for i := range table {
			p := table[i].panel(prefix)
			o := p.render(len(overview) + panelsPerRow + len(collapsed))
			o["title"], o["description"] = prefix+table[i].name, p.title
			collapsed = append(collapsed, o)
		}
	}
	addCollapsed("troupe_", troupeMetrics)
	addCollapsed("redis_", redisMetrics)
	panels = append(panels, jsonObject{
		"id": len(overview) + 1, "type": "row", "title": "All INFO metrics", "collapsed": true, "panels": collapsed,
		"gridPos": jsonObject{
			"x": 0, "y": len(overview) / panelsPerRow * panelHeight, "w": panelsPerRow * panelWidth, "h": 1,
		},
	})
	variable := func(label, selector string, multi bool) jsonObject {
		return jsonObject{"name": label, "type": "query", "datasource": dataSource, "refresh": 2, "multi": multi,
			"includeAll": multi,
			"query":      fmt.Sprintf("label_values(troupe_build_info%s, %s)", selector, label)}
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(jsonObject{
		"title": "Troupe", "uid": "troupe", "schemaVersion": 39, "refresh": "30s",
		"time": jsonObject{"from": "now-1h", "to": "now"}, "panels": panels,
		"templating": jsonObject{"list": []jsonObject{
			{"name": "source", "type": "datasource", "query": "prometheus"}, variable("job", "", false),
			variable("instance", `{job="$job"}`, true),
		}},
	})
}
