package console

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/figures"
	"github.com/troupedb/troupe/gateway/health"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/suggest"
)

// view is what the page shows of the cluster. A new one is sent each second.
type view struct {
	At                int64                 `json:"at"`       // of the node that answers, Unix milliseconds
	Self              string                `json:"self"`     // its name
	Cluster           string                `json:"cluster"`  // "": it has no name
	Findings          []health.Finding      `json:"findings"` // the worst first; there is always one
	Stop              [2]string             `json:"stop"`     // whether a node may be switched off, and why
	Nodes             []node                `json:"nodes"`
	Shards            []shard               `json:"shards"` // by number
	Second            second                `json:"second"` // of all nodes together
	Work              []work                `json:"work"`
	Events            []health.Event        `json:"events"`  // the latest first
	Hot               []figures.Key         `json:"hot"`     // the keys that take most time
	Planned           []session.PlannedMove `json:"planned"` // what a rebalance would move; the reasons are in words
	Usual             *figures.Usual        `json:"usual"`   // nil: it is not known of all nodes yet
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
type node struct {
	Number  directory.MemberNumber   `json:"number"`
	Name    string                   `json:"name"`
	Zone    string                   `json:"zone"`
	State   string                   `json:"state"`
	Since   int64                    `json:"since"`
	Address string                   `json:"address"` // that clients connect to
	Console string                   `json:"console"` // The address of its page, or "" if it has none.
	Leads   bool                     `json:"leads"`   // the catalog
	Votes   bool                     `json:"votes"`
	Witness bool                     `json:"witness"` // it keeps no keys
	Shards  int                      `json:"shards"`
	InSync  []directory.MemberNumber `json:"copied_by"`
	Syncing []directory.MemberNumber `json:"filled_at"`
	itself
}

// itself is what a node says of itself. It is as old as Age says.
type itself struct {
	Age        int64  `json:"age"` // milliseconds, -1: it has said nothing yet
	Version    string `json:"version"`
	Started    int64  `json:"started"`
	Processors int    `json:"processors"`
	Limit      int64  `json:"limit"` // bytes of memory that it may use
	Second     second `json:"second"`
}

// shard is one shard. Its copies are where those of its owner are.
type shard struct {
	Primary directory.MemberNumber `json:"owner"`
	Up      bool                   `json:"up"`
	To      directory.MemberNumber `json:"to,omitempty"` // where it moves
	Keys    int64                  `json:"keys"`
	Bytes   int64                  `json:"bytes"`
	Work    int64                  `json:"work"` // commands a second
}

// second is what was measured in one, as figures.Values has it. Durations are in milliseconds.
type second struct {
	Commands float32  `json:"commands"`
	Reads    float32  `json:"reads"`
	Errors   float32  `json:"errors"`
	In       float32  `json:"in"`
	Out      float32  `json:"out"`
	Memory   float32  `json:"memory"`
	Clients  float32  `json:"clients"`
	CPU      float32  `json:"cpu"`
	Half     float64  `json:"p50"`
	Slow     float64  `json:"p99"`
	Slowest  float64  `json:"max"`
	Took     []uint32 `json:"took"` // as in figures.Series: class, count, class, count …
}

// work is something long that is under way.
type work struct {
	What string  `json:"what"`
	Why  string  `json:"why"`
	Part float64 `json:"part"` // from 0 to 1
	Says string  `json:"says"` // how far it is
	Left float64 `json:"left"` // seconds, -1: not known
}

func secondOf(m *figures.Moment) second {
	if m == nil {
		m = &figures.Moment{}
	}
	v, millis := &m.Values, func(part float64) float64 { return float64(m.Took.Percentile(part).Microseconds()) / 1000 }
	return second{
		Commands: v[figures.Commands], Reads: v[figures.Reads], Errors: v[figures.Errors], In: v[figures.In], Out: v[figures.Out],
		Memory: v[figures.Memory], Clients: v[figures.Clients], CPU: v[figures.CPU],
		Half: millis(0.5), Slow: millis(0.99), Slowest: millis(1), Took: m.Took.Pairs(),
	}
}

// compose puts together what the nodes have told.
func (w *watcher) compose(st *session.ClusterStatus, now time.Time) *view {
	v := &view{
		At: now.UnixMilli(), Cluster: st.Name, ReplicationFactor: st.ReplicationFactor, Events: w.journal.Latest(),
		Shards: make([]shard, len(st.Shards)), Planned: plannedOf(st),
	}
	c := health.Cluster{Status: st, Now: v.At, Target: w.srv.Target()}
	v.Commands = commandsFor(c.Target, st)
	var all figures.Moment
	machines := map[string]bool{} // whose memory is counted: several nodes may share it
	for i := range st.Nodes {
		n := nodeOf(st, &st.Nodes[i])
		if m := &st.Nodes[i]; m.ConsolePort != 0 {
			n.Console = w.srv.Ports.ConsoleScheme() + net.JoinHostPort(m.Host, strconv.Itoa(m.ConsolePort))
		}
		if t := w.told[n.Number]; t != nil {
			n.Age = now.Sub(t.at).Milliseconds()
			n.Version, n.Started, n.Processors = t.node.Version, t.node.Started, t.node.Processors
			n.Limit = cmp.Or(t.node.Limit, t.node.Machine)
			if t.node.Limit != 0 || !machines[st.Nodes[i].Host] {
				v.Limit += n.Limit
			}
			machines[st.Nodes[i].Host] = true
			last := t.node.Past.Last()
			n.Second = secondOf(last)
			if n.Age < fresh.Milliseconds() {
				c.Nodes = append(c.Nodes, *t.node)
				if last != nil {
					all.Add(last)
				}
			}
			for _, s := range t.node.Shards {
				if s.Shard < len(v.Shards) && st.Shards[s.Shard].Primary == n.Number {
					v.Shards[s.Shard] = shard{Keys: s.Keys, Bytes: s.Bytes, Work: s.Rate}
				}
			}
		}
		if n.Number == st.Self {
			v.Self = n.Name
		}
		v.Nodes = append(v.Nodes, n)
	}
	slices.SortFunc(v.Nodes, func(a, b node) int {
		return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name)) // node-2 before node-10
	})
	for i := range st.Shards {
		s := &v.Shards[i]
		s.Primary, s.Up, s.To = st.Shards[i].Primary, st.Shards[i].Up, st.Shards[i].To
	}
	v.Usual = usualOf(c.Nodes)
	v.Work, c.Stalled = w.work.look(jobsOf(st, c.Nodes), now)
	v.Stop[0], v.Stop[1] = health.MayStop(&c)
	v.Second, v.Findings, v.Hot = secondOf(&all), health.Judge(&c), health.Hot(c.Nodes)
	return v
}

func plannedOf(st *session.ClusterStatus) []session.PlannedMove {
	moves := slices.Clone(st.Planned)
	for i := range moves {
		moves[i].Why = health.Reason(moves[i].Why)
	}
	return moves
}

func usualOf(nodes []figures.Node) *figures.Usual {
	if len(nodes) == 0 {
		return nil
	}
	sum := &figures.Usual{Daily: true}
	for i := range nodes {
		if nodes[i].Vitals.Usual == nil {
			return nil
		}
		sum.Add(nodes[i].Vitals.Usual)
	}
	return sum
}

func nodeOf(st *session.ClusterStatus, m *session.NodeStatus) node {
	n := node{
		Number: m.Number, Name: health.Called(m), Zone: m.Zone, State: m.State, Since: m.Since, Leads: m.Number == st.Leader, Witness: m.Witness,
		Shards: m.Shards, InSync: m.InSync, Syncing: m.Syncing, itself: itself{Age: -1},
	}
	if m.Host != "" {
		n.Address = net.JoinHostPort(m.Host, strconv.Itoa(m.ClientPort))
	}
	for _, voter := range st.Voters {
		n.Votes = n.Votes || voter == m.Number
	}
	return n
}
