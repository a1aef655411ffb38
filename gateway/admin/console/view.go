package console

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// view is the cluster state that the console displays. The node sends a new view every second.
type view struct {
	At         int64            `json:"at"`          // Unix milliseconds on the serving node
	Self       string           `json:"self"`        // name of the serving node
	Cluster    string           `json:"cluster"`     // may be empty
	Findings   []health.Finding `json:"findings"`    // most severe first; never empty
	StopAdvice [2]string        `json:"stop_advice"` // whether it is safe to stop a node, and why
	Nodes      []nodeView       `json:"nodes"`
	Shards     []shardView      `json:"shards"`      // indexed by shard number
	Second     secondStats      `json:"last_second"` // summed across all nodes
	Tasks      []task           `json:"tasks"`
	Events     []health.Event   `json:"events"`   // newest first
	Hot        []stats.HotKey   `json:"hot_keys"` // the most time-consuming keys
	Indexes    []stats.Index    `json:"indexes"`  // as in INFO, which every viewer may run
	// Planned holds the moves that a rebalance would make, with human-readable reasons.
	Planned           []control.PlannedMove `json:"planned"`
	Baseline          *stats.Baseline       `json:"baseline"` // nil until every node has a baseline
	ReplicationFactor int                   `json:"replication_factor"`
	Limit             int64                 `json:"memory_limit"` // total memory limit of all nodes, in bytes
	Backup            *stats.Backup         `json:"backup"`       // nil if backups are off
	// Quorum is false if the serving node has lost quorum, so that most of the view is incomplete or out of date.
	Quorum bool `json:"quorum"`
	// Standby is set if backups begin only when this standby is promoted.
	Standby *stats.Standby `json:"standby,omitempty"`
	// BackupUnknown is true if the state in Backup must not be shown, because the nodes cannot know it.
	BackupUnknown bool `json:"backup_unknown"`
	// Headroom says how much more data the cluster can hold. It is empty if that is unknown.
	Headroom string        `json:"headroom"`
	Commands shellCommands `json:"commands"`
	// Placement is the result of health.ExplainPlacement. Hub is 0 if the cluster is sparse.
	Placement *health.Finding       `json:"placement"`
	Hub       topology.MemberNumber `json:"hub"`
}

// shellCommands holds the command lines that the console suggests. A field is empty if its command does not apply to
// this node.
type shellCommands struct {
	Connect string `json:"connect"`
	Join    string `json:"join"`
	Bench   string `json:"bench"`
	Preview string `json:"preview"`
}

func commandsFor(t suggest.Target, st *control.ClusterStatus) shellCommands {
	c := shellCommands{Connect: t.RedisCLI(), Join: st.JoinCommand, Preview: t.Troupe("cluster rebalance --dry-run")}
	if !t.TLS && t.Socket == "" { // The benchmark supports only plain TCP.
		c.Bench = t.Troupe("bench --peer")
	}
	return c
}

// nodeView combines the catalog's information about a node with the node's own report.
type nodeView struct {
	Number   topology.MemberNumber `json:"number"`
	Name     string                `json:"name"`
	Zone     string                `json:"zone"`
	State    string                `json:"state"`
	Since    int64                 `json:"since"`
	Address  string                `json:"address"`   // client address
	Console  string                `json:"console"`   // URL of its console, or "" if it has none
	IsLeader bool                  `json:"is_leader"` // whether it is the catalog leader
	IsVoter  bool                  `json:"is_voter"`
	Witness  bool                  `json:"witness"`
	OnDisk   bool                  `json:"on_disk"` // whether it persists its data
	Shards   int                   `json:"shards"`
	Bytes    int64                 `json:"bytes"` // see control.NodeData
	Capacity int64                 `json:"capacity"`
	nodeReport
}

// nodeReport holds the nodeView fields that come from the node's own stats.
type nodeReport struct {
	Age        int64       `json:"age"` // milliseconds since the report; -1 if there is none yet
	Version    string      `json:"version"`
	Started    int64       `json:"started"`
	Processors int         `json:"processors"`
	Limit      int64       `json:"memory_limit"` // memory limit in bytes
	Second     secondStats `json:"last_second"`
	// DiskAvailable is in bytes, and 0 if the node keeps no log or has not probed its disk yet.
	DiskAvailable int64   `json:"disk_available"`
	DiskUsage     float64 `json:"disk_usage"`  // from 0 to 1
	CertExpiry    int64   `json:"cert_expiry"` // Unix milliseconds, or 0 without TLS
}

// shardView describes one shard.
type shardView struct {
	Slots   [2]int                `json:"slots"` // the first and the last slot
	Primary topology.MemberNumber `json:"primary"`
	Up      bool                  `json:"up"`
	To      topology.MemberNumber `json:"to,omitempty"`       // destination of a move or split in progress
	SplitAt int                   `json:"split_at,omitempty"` // see control.MoveStatus
	Keys    int64                 `json:"keys"`
	Bytes   int64                 `json:"bytes"`
	Rate    int64                 `json:"rate"` // commands per second
	control.ShardReplicas
}

// secondStats holds one second of each metric under its name in stats.MetricNames. It also has the latency percentiles
// "p50", "p99" and "max" in milliseconds, and "latency", the (bucket, count) pairs from stats.Histogram.Pairs.
type secondStats map[string]any

// task describes a long-running operation in progress.
type task struct {
	Name        string  `json:"name"`
	Reason      string  `json:"reason"`
	Fraction    float64 `json:"fraction"`     // from 0 to 1
	Progress    string  `json:"progress"`     // human-readable progress
	SecondsLeft float64 `json:"seconds_left"` // -1 if unknown
}

func newSecondStats(sample *stats.Sample) secondStats {
	if sample == nil {
		sample = &stats.Sample{}
	}
	second := secondStats{"latency": sample.Latency.Pairs()}
	for name, value := range sample.Values.ByName() {
		second[name] = value
	}
	for name, quantile := range map[string]float64{"p50": 0.5, "p99": 0.99, "max": 1} {
		second[name] = float64(sample.Latency.Quantile(quantile).Microseconds()) / 1000
	}
	return second
}

// buildView combines the cluster status with the nodes' latest reports. The caller must hold w.mu.
func (w *watcher) buildView(st *control.ClusterStatus, now time.Time) *view {
	v := &view{
		At: now.UnixMilli(), Cluster: st.Name, ReplicationFactor: st.ReplicationFactor, Events: w.latestEvents(),
		Shards: make([]shardView, len(st.Shards)), Planned: plannedMoves(st), Headroom: health.DescribeHeadroom(st),
	}
	c := health.Cluster{Status: st, Now: v.At, Target: w.cfg.Target()}
	v.Commands = commandsFor(c.Target, st)
	var total stats.Sample
	machines := map[string]bool{} // hosts already counted, because several nodes may share a machine's memory
	for i := range st.Nodes {
		n := newNodeView(st, &st.Nodes[i])
		if m := &st.Nodes[i]; m.ConsolePort != 0 {
			n.Console = w.cfg.scheme() + net.JoinHostPort(m.Host, strconv.Itoa(m.ConsolePort))
		}
		if report := w.reports[n.Number]; report != nil {
			n.Age = now.Sub(report.at).Milliseconds()
			n.Version, n.Started, n.Processors = report.node.Version, report.node.Started, report.node.Processors
			n.Limit = cmp.Or(report.node.MemoryLimit, report.node.MachineMemory)
			vitals := &report.node.Vitals
			n.DiskAvailable, n.DiskUsage, n.CertExpiry = vitals.DiskAvailable, vitals.DiskUsage, vitals.CertExpiry
			last := report.node.History.Last()
			n.Second = newSecondStats(last)
			if n.Age < maxStatsAge.Milliseconds() {
				c.Nodes = append(c.Nodes, *report.node)
				if report.node.MemoryLimit != 0 || !machines[st.Nodes[i].Host] {
					v.Limit += n.Limit
				}
				machines[st.Nodes[i].Host] = true
				if last != nil {
					total.Add(last)
				}
			}
			for _, s := range report.node.Shards {
				if s.Shard < len(v.Shards) && st.Shards[s.Shard].Primary == n.Number {
					v.Shards[s.Shard] = shardView{Keys: s.Keys, Bytes: s.Bytes, Rate: s.Rate}
				}
			}
		}
		if n.Number == st.Self {
			v.Self = n.Name
		}
		v.Nodes = append(v.Nodes, n)
	}
	slices.SortFunc(v.Nodes, func(a, b nodeView) int {
		return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name)) // node-2 before node-10
	})
	for i := range st.Shards {
		s := &v.Shards[i]
		s.Slots = [2]int{st.Shards[i].FirstSlot, st.Shards[i].LastSlot}
		s.Primary, s.Up, s.To, s.SplitAt = st.Shards[i].Primary, st.Shards[i].Up, st.Shards[i].To, st.Shards[i].SplitAt
		s.ShardReplicas = st.Shards[i].ShardReplicas
	}
	v.Baseline, v.Backup, v.Indexes = clusterBaseline(c.Nodes), c.Backup(), stats.SumIndexes(c.Nodes)
	if s := c.Standby(); v.Backup != nil && v.Backup.AwaitsPromotion(s) {
		v.Standby = s
	}
	v.Quorum, v.BackupUnknown = st.Quorum, len(c.Nodes) == 0 || !st.Quorum
	v.Tasks, c.Stalled = w.tasks.update(jobsOf(st, c.Nodes), now)
	if st.Quorum { // No repair can finish without it.
		v.Tasks = append(w.syncs.replicationTasks(&c, now), v.Tasks...)
	}
	v.Placement, v.Hub = health.ExplainPlacement(&c), st.Placement.Hub
	v.StopAdvice[0], v.StopAdvice[1] = health.StopAdvice(&c)
	v.Second, v.Findings, v.Hot = newSecondStats(&total), health.Evaluate(&c), health.HotKeys(c.Nodes)
	if reason := w.cfg.Loading.Err(); reason != "" && v.Findings[0].Level == health.Unused {
		// A node that has not joined knows nothing about the cluster, which must not look as if it were empty.
		v.Findings[0] = health.Finding{
			Name: "node_waiting", Level: health.Critical, Summary: "This node is not serving yet.",
			Detail: strings.TrimPrefix(string(reason), "LOADING "), Runbook: health.RunbookURL("node_waiting"),
		}
	}
	return v
}

func plannedMoves(st *control.ClusterStatus) []control.PlannedMove {
	moves := slices.Clone(st.Planned)
	for i := range moves {
		moves[i].Reason = health.MoveReason(moves[i].Reason)
	}
	return moves
}

func clusterBaseline(nodes []stats.NodeReport) *stats.Baseline {
	if len(nodes) == 0 {
		return nil
	}
	sum := &stats.Baseline{Daily: true}
	for i := range nodes {
		if nodes[i].Vitals.Baseline == nil {
			return nil
		}
		sum.Add(nodes[i].Vitals.Baseline)
	}
	return sum
}

func newNodeView(st *control.ClusterStatus, m *control.NodeStatus) nodeView {
	n := nodeView{
		Number: m.Number, Name: health.DisplayName(m), Zone: m.Zone, State: m.DisplayState(), Since: m.Since,
		IsLeader: m.Number == st.Leader, Witness: m.Witness, OnDisk: m.OnDisk,
		Shards: m.Shards, Bytes: m.Bytes, Capacity: m.Capacity,
		nodeReport: nodeReport{Age: -1, Second: newSecondStats(nil)},
	}
	if m.Host != "" {
		n.Address = net.JoinHostPort(m.Host, strconv.Itoa(m.ClientPort))
	}
	for _, voter := range st.Voters {
		n.IsVoter = n.IsVoter || voter == m.Number
	}
	return n
}
