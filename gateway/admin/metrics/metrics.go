package metrics

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/common/expfmt"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/node/watchdog"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Options holds the sources of a node's metrics.
type Options struct {
	Info     *info.Reporter
	Watchdog *watchdog.Watchdog
	Topology *topology.Store
	Shards   *shardtable.Table
	Lease    *admission.Lease
	Loading  *admission.Loading
	Commands *stats.CommandMetrics
	Samples  *stats.Sampler
	Disk     vfs.Disk  // holds Dir
	Dir      string    // the directory of the node's change log, or "" if the node has no log
	Started  time.Time // by the node's clock
	Port     int       // the main port for clients
}

// Registry provides a node's metrics. It is safe for concurrent use.
type Registry struct{ gatherer prometheus.Gatherer }

// NewRegistry returns a node's metrics. alerts returns the alerts that the node is currently raising.
func NewRegistry(o Options, alerts func() []health.Finding) *Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(&collector{Options: o, alerts: alerts})
	return &Registry{r}
}

// Handler returns a handler that serves the metrics.
func (r *Registry) Handler() http.Handler {
	return promhttp.HandlerFor(r.gatherer,
		promhttp.HandlerOpts{MaxRequestsInFlight: 4, ErrorHandling: promhttp.ContinueOnError})
}

// Only these metrics have a label that clients can choose: the code of a script's error, or the name of an index.
const (
	errorsMetric      = "redis_errors_total"
	indexMetricPrefix = "troupe_index_"
)

// WriteRedacted writes the metrics whose labels clients cannot choose, in the text format. Its errors quote no labels.
func (r *Registry) WriteRedacted(w io.Writer) error {
	families, err := r.gatherer.Gather()
	if err != nil {
		return errors.New("some of the node's metrics are invalid")
	}
	for _, family := range families {
		if family.GetName() == errorsMetric || strings.HasPrefix(family.GetName(), indexMetricPrefix) {
			continue
		}
		if _, err := expfmt.MetricFamilyToText(w, family); err != nil {
			return err
		}
	}
	return nil
}

// collector reads the node's metrics at each scrape. Collect may run concurrently.
type collector struct {
	Options
	alerts    func() []health.Finding
	failovers failoverCounter
}

// Describe implements prometheus.Collector. It sends no descriptors, which makes the collector unchecked, because the
// set of metrics depends on the commands that clients run.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

// sink receives the metrics of one scrape.
type sink struct{ out chan<- prometheus.Metric }

// emit sends one metric. labels holds each label's name followed by its value.
func (s sink) emit(k kind, name, help string, value float64, labels ...string) {
	names, values := make([]string, 0, len(labels)/2), make([]string, 0, len(labels)/2)
	for i := 0; i < len(labels); i += 2 {
		names, values = append(names, labels[i]), append(values, labels[i+1])
	}
	valueType := prometheus.GaugeValue
	if k == counter {
		valueType = prometheus.CounterValue
	}
	s.out <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, names, nil), valueType, value, values...)
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	if loading := c.Loading; loading.Active() {
		loading.Hold() // The node must not install its shards while they are being read.
		defer loading.Release()
	}
	c.collect(sink{out})
}

func (c *collector) collect(s sink) {
	began, fields := time.Now(), c.Info.LocalFields()
	for _, m := range redisMetrics {
		if v, ok := parseNumber(fields[m.field]); ok {
			s.emit(m.kind, "redis_"+m.name, m.help, v)
		}
	}
	for _, m := range troupeMetrics {
		if v, ok := parseNumber(fields[m.field]); ok {
			s.emit(m.kind, "troupe_"+m.name, m.help, v)
		}
	}
	c.collectDerived(s, fields)
	for name, value := range fields {
		collectLabelled(s, name, value)
	}
	c.collectLatencies(s)
	c.collectCluster(s)
	c.collectShards(s)
	c.collectDisk(s)
	c.collectIndexes(s)
	if report := c.Samples.Credentials.Load(); report != nil && report.CertExpiry != 0 {
		s.emit(gauge, "troupe_certificate_expiry_timestamp_seconds",
			"Unix time at which the first of the node's certificates and their authorities expires",
			float64(report.CertExpiry/1000))
	}
	for _, f := range c.alerts() {
		s.emit(gauge, "troupe_alert", "1 for each alert that this node is currently raising", 1, "name", f.Name,
			"severity", severities[f.Level])
		for _, node := range f.Nodes {
			s.emit(gauge, "troupe_alert_node", "1 for each node that an alert is about", 1, "name", f.Name,
				"node_name", strings.ToValidUTF8(node, "?"))
		}
	}
	s.emit(gauge, "redis_up", "1 if the node is responding", 1)
	s.emit(gauge, "redis_exporter_last_scrape_duration_seconds", "Duration of this scrape in seconds",
		time.Since(began).Seconds())
}

// parseNumber parses a numeric or status field of INFO. ok is false for any other text.
func parseNumber(text string) (v float64, ok bool) {
	switch text {
	case "ok", "true":
		return 1, true
	case "err", "fail", "false":
		return 0, true
	}
	v, err := strconv.ParseFloat(text, 64)
	return v, err == nil
}

// collectDerived exports the metrics that combine several INFO fields or do not come from INFO.
func (c *collector) collectDerived(s sink, fields map[string]string) {
	s.emit(gauge, "redis_start_time_seconds", "Start time of the node as a Unix timestamp", float64(c.Started.Unix()))
	s.emit(gauge, "redis_memory_max_bytes", "Memory limit of the node: maxmemory, or else the container's limit, or "+
		"else the machine's memory", float64(c.Info.MemoryLimit()))
	s.emit(gauge, "redis_total_system_memory_bytes", "Total memory of the machine",
		numberOrZero(fields["total_system_memory"]))
	s.emit(gauge, "redis_config_maxclients", "The maxclients setting", numberOrZero(fields["maxclients"]))
	s.emit(gauge, "redis_config_maxmemory", "The maxmemory setting", numberOrZero(fields["maxmemory"]))
	s.emit(gauge, "redis_slowlog_length", "Number of SLOWLOG entries", float64(c.Commands.SlowLog.Len()))
	var last uint64
	if l := c.Commands.SlowLog.Latest(1); len(l) > 0 {
		last = l[0].ID
	}
	s.emit(gauge, "redis_slowlog_last_id", "ID of the latest SLOWLOG entry", float64(last))
	s.emit(gauge, "redis_instance_info", "Information about the node, as labels", 1,
		"role", fields["role"], "redis_version", fields["redis_version"], "redis_build_id", fields["redis_build_id"],
		"redis_mode", fields["redis_mode"],
		"os", fields["os"], "maxmemory_policy", fields["maxmemory_policy"], "tcp_port",
		strconv.Itoa(c.Port), "run_id", fields["run_id"],
		"process_id", fields["process_id"], "master_replid", fields["master_replid"])
	s.emit(gauge, "troupe_build_info", "Troupe and Go versions, as labels", 1, "version", version.Number, "go_version",
		runtime.Version())
}

func numberOrZero(text string) float64 {
	v, _ := parseNumber(text)
	return v
}

// errorCodePattern matches the error codes that are safe to export. The filter is needed because /metrics requires no
// login, and the first word of a script's error may be application data.
var errorCodePattern = regexp.MustCompile(`^[A-Z][A-Z_]*$`)

// collectLabelled exports an INFO field as labelled metrics if it describes a single database, command or error code.
func collectLabelled(s sink, name, value string) {
	values := map[string]float64{}
	for part := range strings.SplitSeq(value, ",") {
		key, v, _ := strings.Cut(part, "=")
		values[key], _ = parseNumber(v)
	}
	if cmd, ok := strings.CutPrefix(name, "cmdstat_"); ok {
		s.emit(counter, "redis_commands_total", "Number of calls of each command", values["calls"], "cmd", cmd)
		s.emit(counter, "redis_commands_duration_seconds_total", "Total time spent in each command", values["usec"]/1e6,
			"cmd", cmd)
		s.emit(counter, "redis_commands_rejected_calls_total", "Calls rejected before execution",
			values["rejected_calls"], "cmd", cmd)
		s.emit(counter, "redis_commands_failed_calls_total", "Calls that returned an error", values["failed_calls"],
			"cmd", cmd)
		return
	}
	if err, ok := strings.CutPrefix(name, "errorstat_"); ok && errorCodePattern.MatchString(err) {
		s.emit(counter, errorsMetric, "Error replies by error code", values["count"], "err", err)
		return
	}
	if _, err := strconv.Atoi(strings.TrimPrefix(name, "db")); err == nil && strings.HasPrefix(name, "db") {
		s.emit(gauge, "redis_db_keys", "Keys", values["keys"], "db", name)
		s.emit(gauge, "redis_db_keys_expiring", "Keys with a TTL", values["expires"], "db", name)
		s.emit(gauge, "redis_db_avg_ttl_seconds", "Average remaining TTL of the keys that have one",
			values["avg_ttl"]/1000, "db", name)
	}
}

// collectCluster exports the cluster state from this node's topology, without contacting other nodes.
func (c *collector) collectCluster(s sink) {
	topo := c.Topology.Load()
	states, slots, down := map[topology.State]int{}, 0, 0
	for i := range topo.Members {
		states[topo.Members[i].State]++
	}
	for i := range topo.Assignments {
		_, n := topo.Range(i)
		slots += n
		if m := topo.Member(topo.Assignments[i].Primary); m == nil || m.State == topology.Down {
			down += n
		}
	}
	ok := 1.0
	if down > 0 || c.Lease.Fenced() {
		ok = 0
	}
	s.emit(gauge, "redis_cluster_state", "1 if all slots are available and this node has quorum", ok)
	s.emit(gauge, "redis_cluster_slots_assigned", "Slots assigned to a node", float64(slots))
	s.emit(gauge, "redis_cluster_slots_ok", "Slots that are available", float64(slots-down))
	s.emit(gauge, "redis_cluster_slots_pfail", "Always 0, because Troupe has no PFAIL state", 0)
	s.emit(gauge, "redis_cluster_slots_fail", "Slots whose primary is down", float64(down))
	s.emit(gauge, "redis_cluster_known_nodes", "Nodes", float64(max(len(topo.Members), 1)))
	s.emit(gauge, "redis_cluster_size", "Nodes that serve slots", float64(max(states[topology.Up], 1)))
	for _, state := range []topology.State{topology.Up, topology.Leaving, topology.Down} {
		s.emit(gauge, "troupe_nodes", "Number of nodes in each state", float64(states[state]), "state", state.String())
	}
	stalled := 0.0
	if c.Watchdog.Stall().Description != "" {
		stalled = 1
	}
	s.emit(gauge, "troupe_stalled", "1 if an event loop or shard on this node is making no progress", stalled)
	isLeader := 0.0
	if topo.Leader == topo.Self {
		isLeader = 1
	}
	s.emit(gauge, "troupe_catalog_leader", "1 if this node is the catalog leader", isLeader)
	s.emit(gauge, "troupe_catalog_epoch", "The latest catalog epoch that this node has seen", float64(topo.Epoch))
	s.emit(gauge, "troupe_open_data_loss_incidents", "Incidents of data loss that an operator has yet to acknowledge",
		float64(len(topo.Losses)))
	s.emit(gauge, "troupe_cluster_shards", "Shards in the cluster; each split adds one", float64(topo.Shards()))
	s.emit(counter, "troupe_failovers_total", "Failovers in the cluster that this node has seen",
		float64(c.failovers.observe(topo)))
}

// collectDisk exports the space in the file system of the change log, if there is one and its size is known.
func (c *collector) collectDisk(s sink) {
	if c.Dir == "" {
		return
	}
	if free := c.Disk.Available(c.Dir); free != vfs.Unlimited {
		s.emit(gauge, "troupe_disk_available_bytes", "Free space on the disk of the change log", float64(free))
		s.emit(gauge, "troupe_disk_used_ratio", "Used fraction of the disk of the change log", c.Disk.Usage(c.Dir))
	}
}

// collectShards exports the metrics of the shards that this node serves.
func (c *collector) collectShards(s sink) {
	topo, moving := c.Topology.Load(), 0.0
	for i, h := range c.Shards.All() {
		if topo.IsLocal(i) {
			if a := &topo.Assignments[i]; a.SplitAt != 0 {
				s.emit(gauge, "troupe_shard_splitting", "1 while the shard is being split", 1,
					"shard", strconv.Itoa(i), "reason", cmp.Or(control.MoveReason(a), "manual"))
			} else if a.MoveTarget != 0 {
				moving++
			}
			shard := strconv.Itoa(i)
			s.emit(gauge, "troupe_shard_keys", "Number of keys in the shard", float64(h.Stats().Keys.Load()), "shard",
				shard)
			s.emit(gauge, "troupe_shard_memory_bytes", "Memory used by the shard", float64(h.Stats().Resident.Load()),
				"shard", shard)
			s.emit(counter, "troupe_shard_commands_total", "Commands executed by the shard",
				float64(h.Stats().CommandCount.Load()), "shard", shard)
		}
	}
	s.emit(gauge, "troupe_moves_running", "Shards currently moving from this node to another", moving)
}

// collectIndexes exports the parts of the search indexes that cover the shards that this node serves.
func (c *collector) collectIndexes(s sink) {
	for _, x := range c.Info.Indexes() {
		emit := func(name, help string, value float64) { s.emit(gauge, name, help, value, "index", x.Name) }
		emit("troupe_index_documents", "Documents in the search index", float64(x.Documents))
		emit("troupe_index_memory_bytes", "Memory used by the search index", float64(x.Bytes))
		emit("troupe_index_failures", "Times that a document could not be indexed", float64(x.Failures))
		emit("troupe_index_backfill_ratio", "Progress of the backfill, or 1 if none is running", x.Progress)
	}
}
