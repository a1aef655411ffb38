package robustness

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// queries holds the queries of Grafana dashboard 763, from redis_exporter's contrib directory, and the metrics that
// dashboard 11835 reads. Under the test's load, each must return a series with a positive value.
var queries = []string{
	`max(max_over_time(redis_uptime_in_seconds{instance=~"$instance"}[10s]))`,
	`sum(redis_connected_clients{instance=~"$instance"})`,
	`sum(redis_blocked_clients{instance=~"$instance"})`,
	`sum(100 * (redis_memory_used_bytes{instance=~"$instance"} / redis_memory_max_bytes{instance=~"$instance"}))`,
	`sum(rate(redis_commands_total{instance=~"$instance"}[1m])) by (cmd)`,
	`irate(redis_keyspace_hits_total{instance=~"$instance"}[5m])`,
	`irate(redis_keyspace_misses_total{instance=~"$instance"}[5m])`,
	`redis_memory_used_bytes{instance=~"$instance"}`,
	`redis_memory_max_bytes{instance=~"$instance"}`,
	`sum(rate(redis_net_input_bytes_total{instance=~"$instance"}[5m]))`,
	`sum(rate(redis_net_output_bytes_total{instance=~"$instance"}[5m]))`,
	`sum (redis_db_keys{instance=~"$instance"}) by (db, instance)`,
	`sum (redis_db_keys{instance=~"$instance"}) by (instance) - sum (redis_db_keys_expiring{instance=~"$instance"}) ` +
		`by (instance)`,
	`sum (redis_db_keys_expiring{instance=~"$instance"}) by (instance)`,
	`sum(rate(redis_expired_keys_total{instance=~"$instance"}[5m])) by (instance)`,
	`sum(rate(redis_evicted_keys_total{instance=~"$instance"}[5m])) by (instance)`,
	`sum(irate(redis_commands_duration_seconds_total{instance=~"$instance"}[1m])) by (cmd) / ` +
		`sum(irate(redis_commands_total{instance=~"$instance"}[1m])) by (cmd)`,
	`sum(irate(redis_commands_duration_seconds_total{instance=~"$instance"}[1m])) by (cmd) != 0`,
	`redis_up`,
	`redis_commands_latencies_usec_bucket{cmd="get"}`,
	`redis_commands_processed_total`,
	`redis_instance_info{role="master"}`,
	`redis_cluster_state`,
	`redis_config_maxclients`,
	`redis_total_system_memory_bytes`,
	`redis_memory_used_rss_bytes`,
	`redis_connected_slaves`,
	`redis_rdb_last_save_timestamp_seconds`,
}

// prometheus is a running instance of Debian's Prometheus.
type prometheus struct {
	t    *testing.T
	base string
}

// startPrometheus starts a Prometheus server that scrapes urls every second.
func startPrometheus(t *testing.T, urls ...string) *prometheus {
	t.Helper()
	bin, err := exec.LookPath("prometheus")
	if err != nil {
		if os.Getenv(requireClientsEnv) == "1" {
			t.Fatalf("%s=1, but %v", requireClientsEnv, err)
		}
		t.Skip(err)
	}
	dir, targets := t.TempDir(), []string{}
	for _, p := range urls {
		targets = append(targets, strconv.Quote(strings.TrimPrefix(p, "http://")))
	}
	config := fmt.Sprintf("global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [rules.yml]\n"+
		"scrape_configs:\n- job_name: redis\n  static_configs:\n  - targets: [%s]\n", strings.Join(targets, ", "))
	file := filepath.Join(dir, "prometheus.yml")
	rules := outputOf(t, "metrics", "rules")
	if err := errors.Join(os.WriteFile(file, []byte(config), 0o600),
		os.WriteFile(filepath.Join(dir, "rules.yml"), []byte(rules), 0o600)); err != nil {
		t.Fatal(err)
	}
	port := freePorts(t, 1)[0]
	p := &prometheus{t, fmt.Sprintf("http://127.0.0.1:%d", port)}
	process := startProcess(t, exec.Command(bin, "--config.file", file, "--storage.tsdb.path",
		filepath.Join(dir, "data"), "--web.listen-address", fmt.Sprintf("127.0.0.1:%d", port)))
	t.Cleanup(func() { _ = process.cmd.Process.Kill(); <-process.done })
	return p
}

// A sample is one series and its current value.
type sample struct {
	Metric map[string]string
	Value  [2]any
}

func (s *sample) number() float64 {
	text, _ := s.Value[1].(string)
	v, _ := strconv.ParseFloat(text, 64)
	return v
}

// query returns the result of a Prometheus query. It returns nil if Prometheus is not ready yet.
func (p *prometheus) query(expr string) []sample {
	r, err := http.Get(p.base + "/api/v1/query?query=" +
		url.QueryEscape(
			strings.NewReplacer("$instance", ".*", "$job", "redis", "$__rate_interval", "1m").Replace(expr)))
	if err != nil {
		return nil
	}
	defer r.Body.Close()
	var got struct{ Data struct{ Result []sample } }
	_ = json.NewDecoder(r.Body).Decode(&got) // an error yields an empty result
	return got.Data.Result
}

// TestPrometheus checks that Troupe exports all the metrics used by redis_exporter dashboards, that the metrics change
// under load, and that they agree with INFO.
func TestPrometheus(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	archive := t.TempDir() // It is removed after the nodes have stopped.
	c := startCluster(t, 3)
	c.nodes[0].mustDo("CONFIG", "SET", "backup-url", archive)
	var urls []string
	for _, n := range c.nodes {
		urls = append(urls, n.consoleURL())
	}
	p := startPrometheus(t, urls...)
	cli := c.nodes[0].client(3)
	go cli.BLPop(t.Context(), 0, "nothing")
	load := func() {
		cli.Set(t.Context(), "brief", 1, time.Millisecond)
		for i := range 300 {
			key := fmt.Sprint("k", i)
			cli.Set(t.Context(), key, i, time.Duration(i%2)*time.Hour)
			cli.Get(t.Context(), key)
			cli.Get(t.Context(), "none"+key)
		}
	}
	for _, q := range queries {
		if strings.Contains(q, "evicted") {
			cli.Do(t.Context(), "CONFIG", "SET", "maxmemory-policy", "volatile-random", "maxmemory", "1")
		}
		found := func() bool {
			for _, s := range p.query(q) {
				if s.number() > 0 {
					return true
				}
			}
			return false
		}
		for end := time.Now().Add(waitTimeout); !found(); load() {
			if time.Now().After(end) {
				t.Errorf("no series with a positive value: %s", q)
				break
			}
		}
		cli.ConfigSet(t.Context(), "maxmemory", "0")
	}
	cli.Del(t.Context(), "brief")
	// Each node reports only its own keys, so the sum is the cluster total.
	want := cli.DBSize(t.Context()).Val()
	c.await("Prometheus to count all keys", func() string {
		for _, s := range p.query("sum(redis_db_keys)") {
			if s.number() == float64(want) {
				return ""
			}
		}
		return fmt.Sprintf("want %d keys", want)
	})
	if v, err := client.Dial(c.nodes[1].clusterModeAddr(), waitTimeout); err == nil {
		defer v.Close()
		info, _ := v.Do(waitTimeout, "INFO", "keyspace")
		nodeSamples := p.query(fmt.Sprintf(`redis_db_keys{instance="%s"}`, strings.TrimPrefix(urls[1], "http://")))
		if len(nodeSamples) != 1 ||
			!strings.Contains(string(info.Text), fmt.Sprintf("keys=%.0f,", nodeSamples[0].number())) {
			t.Errorf("Prometheus reports %v, but INFO reports %s", nodeSamples, info.Text)
		}
	}
	checkDashboardAndRules(c, p)
}

// checkDashboardAndRules checks that every chart from `troupe metrics dashboard` has a series, and that the rules from
// `troupe metrics rules` forward the cluster's alerts.
func checkDashboardAndRules(c *cluster, p *prometheus) {
	found := func(expr string) {
		c.await(expr, func() string {
			if len(p.query(expr)) == 0 {
				return "no series"
			}
			return ""
		})
	}
	charts := regexp.MustCompile(`"expr": (".*")`).FindAllStringSubmatch(outputOf(c.t, "metrics", "dashboard"), -1)
	if len(charts) < 50 {
		c.t.Errorf("the dashboard has only %d charts", len(charts))
	}
	for _, chart := range charts {
		// These nodes have no files, disk or certificates, and are no standby.
		expr, _ := strconv.Unquote(chart[1])
		if !regexp.MustCompile("_size_bytes|troupe_disk_|troupe_certificate_|standby_lag").MatchString(expr) {
			found(expr)
		}
	}
	c.nodes[1].kill()
	c.nodes[2].kill()
	found(`ALERTS{alertname="TroupeAlert",name="no_quorum",severity="critical",alertstate="firing"}`)
	found(`ALERTS{alertname="TroupeNodeDown"}`)
	found(`troupe_alert_node{name="no_quorum",node_name="n2"}`)
	found(`count(ALERTS{severity="critical"}) == 1`)
}

// consoleURL returns the URL of the node's console.
func (n *node) consoleURL() string {
	n.c.t.Helper()
	var all []stats.NodeReport
	if err := json.Unmarshal([]byte(n.mustDo("TROUPE", "STATS", "1", fmt.Sprint(time.Now().Unix()))),
		&all); err != nil {
		n.c.t.Fatal(err)
	}
	return fmt.Sprintf("http://%s:%d", n.host, all[0].ConsolePort)
}
