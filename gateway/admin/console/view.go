package console

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/gateway/suggest"
)

// view is what the page shows of the cluster. A new one is sent each second.
type view struct {
	At                int64                 `json:"at"`       // of the node that answers, Unix milliseconds
	Self              string                `json:"self"`     // its name
	Cluster           string                `json:"cluster"`  // "": it has no name
	Findings          []health.Finding      `json:"findings"` // the worst first; there is always one
	StopAdvice        [2]string             `json:"stop"`     // whether a node may be switched off, and why
	Nodes             []nodeView            `json:"nodes"`
	Shards            []shardView           `json:"shards"` // by number
	Second            secondStats           `json:"second"` // of all nodes together
	Tasks             []task                `json:"work"`
	Events            []health.Event        `json:"events"`  // the latest first
	Hot               []stats.HotKey        `json:"hot"`     // the keys that take most time
	Planned           []session.PlannedMove `json:"planned"` // what a rebalance would move; the reasons are in words
	Baseline          *stats.Baseline       `json:"usual"`   // nil: it is not known of all nodes yet
	ReplicationFactor int                   `json:"copies"`  // how many nodes are to have each key
	Limit             int64                 `json:"limit"`   // bytes of memory that all nodes together may use
	Commands          shellCommands         `json:"commands"`
}

// shellCommands are the command lines that the page suggests. An empty one does not apply to this node.
type shellCommands struct {
	Connect string `json:"connect"`
	Join    string `json:"join"`
	Bench   string `json:"bench"`
	Preview string `json:"preview"`
}

func commandsFor(t suggest.Target, st *session.ClusterStatus) shellCommands {
	c := shellCommands{Connect: t.RedisCLI(), Join: st.JoinCommand, Preview: t.Troupe("cluster rebalance --dry-run")}
	if !t.TLS && t.Socket == "" { // The benchmark speaks plain TCP only.
		c.Bench = t.Troupe("bench --peer")
	}
	return c
}

// node is one node: what the catalog says of it, and what it says itself.
type nodeView struct {
	Number   topology.MemberNumber   `json:"number"`
	Name     string                  `json:"name"`
	Zone     string                  `json:"zone"`
	State    string                  `json:"state"`
	Since    int64                   `json:"since"`
	Address  string                  `json:"address"` // that clients connect to
	Console  string                  `json:"console"` // The address of its page, or "" if it has none.
	IsLeader bool                    `json:"leads"`   // the catalog
	IsVoter  bool                    `json:"votes"`
	Witness  bool                    `json:"witness"` // it keeps no keys
	Shards   int                     `json:"shards"`
	InSync   []topology.MemberNumber `json:"copied_by"`
	Syncing  []topology.MemberNumber `json:"filled_at"`
	nodeReport
}

// itself is what a node says of itself. It is as old as Age says.
type nodeReport struct {
	Age        int64       `json:"age"` // milliseconds, -1: it has said nothing yet
	Version    string      `json:"version"`
	Started    int64       `json:"started"`
	Processors int         `json:"processors"`
	Limit      int64       `json:"limit"` // bytes of memory that it may use
	Second     secondStats `json:"second"`
}

// shard is one shard. Its copies are where those of its owner are.
type shardView struct {
	Primary topology.MemberNumber `json:"owner"`
	Up      bool                  `json:"up"`
	To      topology.MemberNumber `json:"to,omitempty"` // where it moves
	Keys    int64                 `json:"keys"`
	Bytes   int64                 `json:"bytes"`
	Rate    int64                 `json:"work"` // commands a second
}

// second is what was measured in one, as figures.Values has it. Durations are in milliseconds.
type secondStats struct {
	Commands float32  `json:"commands"`
	Reads    float32  `json:"reads"`
	Errors   float32  `json:"errors"`
	In       float32  `json:"in"`
	Out      float32  `json:"out"`
	Memory   float32  `json:"memory"`
	Clients  float32  `json:"clients"`
	CPU      float32  `json:"cpu"`
	P50      float64  `json:"p50"`
	P99      float64  `json:"p99"`
	Max      float64  `json:"max"`
	Latency  []uint32 `json:"took"` // as in figures.Series: class, count, class, count …
}

// work is something long that is under way.
type task struct {
	Name        string  `json:"what"`
	Reason      string  `json:"why"`
	Fraction    float64 `json:"part"` // from 0 to 1
	Progress    string  `json:"says"` // how far it is
	SecondsLeft float64 `json:"left"` // seconds, -1: not known
}

func newSecondStats(m *stats.Sample) secondStats {
	if m == nil {
		m = &stats.Sample{}
	}
	v, millis := &m.Values, func(part float64) float64 { return float64(m.Latency.Percentile(part).Microseconds()) / 1000 }
	return secondStats{
		Commands: v[stats.Commands], Reads: v[stats.Reads], Errors: v[stats.Errors], In: v[stats.BytesIn], Out: v[stats.BytesOut],
		Memory: v[stats.Memory], Clients: v[stats.Clients], CPU: v[stats.CPU],
		P50: millis(0.5), P99: millis(0.99), Max: millis(1), Latency: m.Latency.Pairs(),
	}
}

// compose puts together what the nodes have told.
func (w *watcher) buildView(st *session.ClusterStatus, now time.Time) *view {
	v := &view{
		At: now.UnixMilli(), Cluster: st.Name, ReplicationFactor: st.ReplicationFactor, Events: w.journal.Latest(),
		Shards: make([]shardView, len(st.Shards)), Planned: plannedMoves(st),
	}
	c := health.Cluster{Status: st, Now: v.At, Target: w.srv.Target()}
	v.Commands = commandsFor(c.Target, st)
	var all stats.Sample
	machines := map[string]bool{} // whose memory is counted: several nodes may share it
	for i := range st.Nodes {
		n := newNodeView(st, &st.Nodes[i])
		if m := &st.Nodes[i]; m.ConsolePort != 0 {
			n.Console = w.srv.Ports.ConsoleScheme() + net.JoinHostPort(m.Host, strconv.Itoa(m.ConsolePort))
		}
		if t := w.reports[n.Number]; t != nil {
			n.Age = now.Sub(t.at).Milliseconds()
			n.Version, n.Started, n.Processors = t.node.Version, t.node.Started, t.node.Processors
			n.Limit = cmp.Or(t.node.MemoryLimit, t.node.MachineMemory)
			if t.node.MemoryLimit != 0 || !machines[st.Nodes[i].Host] {
				v.Limit += n.Limit
			}
			machines[st.Nodes[i].Host] = true
			last := t.node.History.Last()
			n.Second = newSecondStats(last)
			if n.Age < maxStatsAge.Milliseconds() {
				c.Nodes = append(c.Nodes, *t.node)
				if last != nil {
					all.Add(last)
				}
			}
			for _, s := range t.node.Shards {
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
		s.Primary, s.Up, s.To = st.Shards[i].Primary, st.Shards[i].Up, st.Shards[i].To
	}
	v.Baseline = clusterBaseline(c.Nodes)
	v.Tasks, c.Stalled = w.tasks.update(jobsOf(st, c.Nodes), now)
	v.StopAdvice[0], v.StopAdvice[1] = health.StopAdvice(&c)
	v.Second, v.Findings, v.Hot = newSecondStats(&all), health.Evaluate(&c), health.HotKeys(c.Nodes)
	return v
}

func plannedMoves(st *session.ClusterStatus) []session.PlannedMove {
	moves := slices.Clone(st.Planned)
	for i := range moves {
		moves[i].Reason = health.MoveReason(moves[i].Reason)
	}
	return moves
}

func clusterBaseline(nodes []stats.Node) *stats.Baseline {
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

func newNodeView(st *session.ClusterStatus, m *session.NodeStatus) nodeView {
	n := nodeView{
		Number: m.Number, Name: health.DisplayName(m), Zone: m.Zone, State: m.State, Since: m.Since, IsLeader: m.Number == st.Leader, Witness: m.Witness,
		Shards: m.Shards, InSync: m.InSync, Syncing: m.Syncing, nodeReport: nodeReport{Age: -1},
	}
	if m.Host != "" {
		n.Address = net.JoinHostPort(m.Host, strconv.Itoa(m.ClientPort))
	}
	for _, voter := range st.Voters {
		n.IsVoter = n.IsVoter || voter == m.Number
	}
	return n
}
