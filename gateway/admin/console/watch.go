package console

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// maxStatsAge is how old a node's stats may be before they are stale.
	maxStatsAge = 2500 * time.Millisecond
	// statusTimeout is how long to wait for the status from the catalog leader, which alone knows the progress of shard
	// moves.
	statusTimeout = 300 * time.Millisecond
	// reportTimeout is how long the first view of a console waits for the stats of the other nodes.
	reportTimeout = 500 * time.Millisecond
	// lookbackSeconds is how many seconds of stats each poll requests. Polls overlap because a response may be late.
	lookbackSeconds = 4
	// copyIntervalSeconds is how much of a node's last minutes its crash can lose; see copyHistories.
	copyIntervalSeconds = 5
	// ticksPerSecond is how often the watcher checks this node's local state.
	ticksPerSecond = 5
)

// watcher polls all nodes for stats: every second while a console is open, and periodically for alerts.
type watcher struct {
	cfg             *Config
	statsCommand    *command.Info
	journal         health.Journal
	alerts          alertState
	state           serviceState // as last recorded in journal
	loggedPlacement health.Finding
	sampledUsers    *acl.Users    // the users at the last sample of sampleUsers
	done            chan struct{} // closed when run has returned
	copying         sync.Map      // the numbers of the members with an outstanding request of copyHistories

	mu      sync.Mutex
	viewers map[chan []byte]bool
	reports map[topology.MemberNumber]*statsReport
	pending map[topology.MemberNumber]chan struct{} // closed when the node's outstanding request ends
	tasks   taskTracker
	syncs   taskTracker // for replicationTasks

	dataEvents []health.Event // newest first
}

// statsReport is a node's latest stats.
type statsReport struct {
	at          time.Time
	node        *stats.NodeReport
	incarnation topology.IncarnationID
}

func newWatcher(cfg *Config) *watcher {
	return &watcher{
		cfg: cfg, done: make(chan struct{}),
		statsCommand: cfg.Table.ByFullName([]byte("troupe|stats")), viewers: map[chan []byte]bool{},
		reports: map[topology.MemberNumber]*statsReport{}, pending: map[topology.MemberNumber]chan struct{}{},
	}
}

// dueWork says which of the watcher's periodic jobs are due at a tick.
type dueWork struct {
	// For open consoles, the nodes are polled every second. The view is sent one tick later, when their responses have
	// had time to arrive.
	pollForViewers, sendView bool
	// For alerts, the nodes are polled once in each alert interval, and their responses are evaluated a second later.
	pollForAlerts, evaluateAlerts bool
	copyHistories                 bool
}

func dueAt(tick int) dueWork {
	inSecond, inAlertInterval := tick%ticksPerSecond, tick%(alertIntervalSeconds*ticksPerSecond)
	return dueWork{
		pollForViewers: inSecond == 0,
		sendView:       inSecond == 1,
		pollForAlerts:  inAlertInterval == 0,
		evaluateAlerts: inAlertInterval == ticksPerSecond,
		copyHistories:  tick%(copyIntervalSeconds*ticksPerSecond) == 0,
	}
}

// run is the watcher's loop, which ends when ctx is done. Besides the periodic views, it sends one as soon as a node
// disconnects or the catalog changes.
func (w *watcher) run(ctx context.Context) {
	defer close(w.done)
	t := w.cfg.Clock.NewSharedTicker(time.Second / ticksPerSecond)
	defer t.Stop()
	before, disconnected := w.cfg.Topology.Load(), 0
	for tick := 1; ; tick++ {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		topo, due := w.cfg.Topology.Load(), dueAt(tick)
		w.recordEvents(topo)
		changed := before.Epoch != topo.Epoch
		before = topo
		if w.viewerCount() > 0 {
			if due.pollForViewers {
				w.pollNodes(w.cfg.Clock.Now())
			}
			wasDisconnected := disconnected
			disconnected = len(w.disconnectedNodes())
			if due.sendView || changed || disconnected != wasDisconnected {
				w.broadcast(w.currentView(ctx))
			}
		}
		if !w.cfg.Loading.Active() {
			w.sampleUsers(due)
			w.checkAlerts(ctx, topo, due)
			if due.copyHistories {
				w.copyHistories(topo)
			}
		}
	}
}

// recordEvents adds the changes of the topology and the importer's events to the journal.
func (w *watcher) recordEvents(topo *topology.Topology) {
	var splits []control.SplitStatus
	if source := w.cfg.Membership.Cluster(); source != nil {
		splits = source.RecentSplits()
	}
	for _, e := range w.journal.Observe(topo, w.cfg.Clock.UnixMilli(), splits...) {
		if e.IsLoadBalancing() && topo.Leader == topo.Self {
			w.cfg.Log.Warn("shards rebalanced", "detail", e.Message)
		}
	}
	w.recordOwnState(topo)
	for _, text := range w.cfg.Importer.TakeEvents() {
		w.journal.Record(health.Event{At: w.cfg.Clock.UnixMilli(), Message: text, Label: "import"})
	}
}

// serviceState says whether a node serves clients.
type serviceState int

const (
	starting serviceState = iota
	serving
	fenced
)

// recordOwnState records that this node has started, or has lost or regained quorum. The topology shows none of that,
// and these may be the only events of an outage of the whole cluster.
func (w *watcher) recordOwnState(topo *topology.Topology) {
	before, isFenced, summary := w.state, w.cfg.Lease.Fenced(), ""
	switch {
	case before == starting && !isFenced && !w.cfg.Loading.Active():
		w.state, summary = serving, " started"
	case before == serving && isFenced:
		w.state, summary = fenced, " lost quorum"
	case before == fenced && !isFenced:
		w.state, summary = serving, " regained quorum"
	default:
		return
	}
	name := "This node"
	if self := topo.Member(topo.Self); self != nil {
		name = self.Name
	}
	w.journal.Record(health.Event{At: w.cfg.Clock.UnixMilli(), Message: name + summary, Label: name + summary})
}

// checkAlerts does the alert work that is due. Only the catalog leader or a node that has lost
// quorum raises alerts. The node that raised an alert also reports its resolution.
func (w *watcher) checkAlerts(ctx context.Context, topo *topology.Topology, due dueWork) {
	if due.pollForAlerts && w.cfg.Dir != "" {
		w.cfg.Samples.DiskUsage.Store(int64(1000 * w.cfg.Disk.Usage(w.cfg.Dir)))
		w.cfg.Samples.DiskAvailable.Store(w.cfg.Disk.Available(w.cfg.Dir))
	}
	switch mayRaise := topo.Leader == topo.Self || len(topo.Members) < 2 || w.cfg.Lease.Fenced(); {
	case !mayRaise && w.alerts.idle():
	case due.pollForAlerts:
		w.pollNodes(w.cfg.Clock.Now())
	case due.evaluateAlerts:
		v := w.currentView(ctx)
		w.logPlacement(v.Placement)
		notifyAlerts(w.alerts.update(v.Findings, w.cfg.Clock.Now(), mayRaise), topo.ClusterName,
			w.cfg.Settings.Value("alert-webhook"), w.cfg.Network, w.cfg.Log)
	}
}

// logPlacement logs the explanation of the placement if it has advice, and its reason or empty nodes have changed.
func (w *watcher) logPlacement(f *health.Finding) {
	if f == nil || f.Detail == "" {
		return
	}
	if last := &w.loggedPlacement; f.Summary != last.Summary || !slices.Equal(f.Nodes, last.Nodes) {
		*last = *f
		w.cfg.Log.Warn("placement status", "summary", f.Summary, "detail", f.Detail)
	}
}

// sampleUsers compares the node's configured users with those in force, once per alert interval and after each change.
func (w *watcher) sampleUsers(due dueWork) {
	users := w.cfg.Admission.Limits().Users
	if users != w.sampledUsers || due.pollForAlerts {
		w.sampledUsers = users
		w.cfg.Samples.Access.Store(&stats.Access{
			UsersDifference: w.cfg.UsersDifference(), NoAdministrator: !users.HasAdministrator(w.cfg.Table),
		})
	}
}

// disconnectedNodes returns the nodes that have reported stats since their last restart but are now disconnected. A
// closed connection reveals a killed process immediately, seconds before gossip does.
func (w *watcher) disconnectedNodes() (nodes []topology.MemberNumber) {
	w.mu.Lock()
	defer w.mu.Unlock()
	topo := w.cfg.Topology.Load()
	for n, report := range w.reports {
		if m := topo.Member(n); m != nil && n != topo.Self && m.IncarnationID == report.incarnation &&
			!w.cfg.Peers.Reachable(n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// statsArgs returns the arguments of a TROUPE STATS command.
func (w *watcher) statsArgs(step, since int64) [][]byte {
	return [][]byte{[]byte("troupe"), []byte("stats"), fmt.Append(nil, step), fmt.Append(nil, since)}
}

// pollNodes requests stats from every node that has no request outstanding.
func (w *watcher) pollNodes(now time.Time) {
	args := w.statsArgs(1, now.Unix()-lookbackSeconds)
	w.storeReport(w.cfg.Info.NodeStats(args), now)
	for _, n := range w.cfg.Peers.Peers() {
		w.mu.Lock()
		_, pending := w.pending[n]
		if !pending {
			w.pending[n] = make(chan struct{})
		}
		w.mu.Unlock()
		if pending {
			continue
		}
		w.queryStats([]topology.MemberNumber{n}, args, func(replies peer.Replies) {
			eachNode(replies, func(node *stats.NodeReport) { w.storeReport(node, now) })
			w.mu.Lock()
			close(w.pending[n])
			delete(w.pending, n)
			w.mu.Unlock()
		})
	}
}

// refreshReports polls the nodes and waits for their stats, for at most reportTimeout. A new viewer needs this, because
// the nodes are not polled regularly while no console is open.
func (w *watcher) refreshReports(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	w.pollNodes(w.cfg.Clock.Now())
	w.mu.Lock()
	requests := slices.Collect(maps.Values(w.pending))
	w.mu.Unlock()
	for _, ended := range requests {
		select {
		case <-ended:
		case <-ctx.Done():
		}
	}
}

// freshReports polls the nodes, and returns the stats that have arrived since the call.
func (w *watcher) freshReports(ctx context.Context) (nodes []stats.NodeReport) {
	began := w.cfg.Clock.Now()
	w.refreshReports(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, report := range w.reports {
		if !report.at.Before(began) {
			nodes = append(nodes, *report.node)
		}
	}
	return nodes
}

// queryStats asks the given nodes for their part of TROUPE STATS. The query is diagnostic, so that a node whose disk
// has failed still responds.
func (w *watcher) queryStats(nodes []topology.MemberNumber, args [][]byte, done func(peer.Replies)) {
	w.cfg.Peers.QueryCommand(nodes, peer.CommandQuery{Cmd: w.statsCommand, Args: args, Diagnostic: true}, done)
}

// eachNode calls f with the stats in each node's response. It skips nodes that responded with an error.
func eachNode(replies peer.Replies, f func(*stats.NodeReport)) {
	replies.Each(func(_ topology.MemberNumber, v reply.Value) {
		n := &stats.NodeReport{}
		if !v.IsError() && json.Unmarshal(v.Bulk, n) == nil {
			f(n)
		}
	})
}

// storeReport stores a node's stats, which were requested at the given time.
func (w *watcher) storeReport(node *stats.NodeReport, requested time.Time) {
	w.storeDataEvents(node)
	w.mu.Lock()
	defer w.mu.Unlock()
	next := &statsReport{at: w.cfg.Clock.Now(), node: node}
	node.Received(requested, next.at)
	if m := w.cfg.Topology.Load().Member(topology.MemberNumber(node.Number)); m != nil && !w.cfg.Loading.Active() {
		next.incarnation = m.IncarnationID
	}
	w.reports[topology.MemberNumber(node.Number)] = next
}

// currentView builds a view from the latest reports.
func (w *watcher) currentView(ctx context.Context) *view {
	now := w.cfg.Clock.Now()
	st := w.status(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buildView(st, now)
}

// status returns the cluster status. Details that only the catalog leader knows are missing unless it responds within
// statusTimeout.
func (w *watcher) status(ctx context.Context) *control.ClusterStatus {
	if c := w.cfg.Membership.Recoverer(); c != nil {
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		if st, err := c.Status(ctx); err == nil {
			disconnected := w.disconnectedNodes()
			st.ApplyLocalView(st.Quorum, func(n topology.MemberNumber) bool { return slices.Contains(disconnected, n) })
			return st
		}
	}
	topo := w.cfg.Topology.Load()
	st := control.StatusOf(topo)
	if self := st.Node(topo.Self); self != nil {
		self.Stall = w.cfg.Watchdog.Stall().Description
	}
	return st
}

// gather requests stats from all nodes and waits for the responses. If they do not arrive in time, it returns only this
// node's stats. step is the resolution of the history in seconds, and since is its start in Unix seconds.
func (w *watcher) gather(ctx context.Context, step, since int64, extraArgs ...string) []stats.NodeReport {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout/2)
	defer cancel()
	args := w.statsArgs(step, since)
	for _, arg := range extraArgs {
		args = append(args, []byte(arg))
	}
	nodes := []stats.NodeReport{*w.cfg.Info.NodeStats(args)}
	responses := make(chan peer.Replies, 1)
	w.queryStats(w.cfg.Peers.Peers(), args, func(replies peer.Replies) { responses <- replies })
	select {
	case replies := <-responses:
		eachNode(replies, func(n *stats.NodeReport) { nodes = append(nodes, *n) })
	case <-ctx.Done():
	}
	return nodes
}

// viewerCount returns the number of subscribers.
func (w *watcher) viewerCount() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.viewers)
}

// broadcast sends a view to all subscribers. If a subscriber has not read the previous view yet, the new view replaces
// it.
func (w *watcher) broadcast(v *view) {
	text, err := json.Marshal(v)
	if err != nil {
		return // cannot happen: every field can be encoded
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for c := range w.viewers {
		select {
		case <-c:
		default:
		}
		c <- text
	}
}

// subscribe returns a channel that receives JSON-encoded views until unsubscribe is called.
func (w *watcher) subscribe() (views chan []byte, unsubscribe func()) {
	views = make(chan []byte, 1)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.viewers[views] = true
	return views, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.viewers, views)
	}
}
