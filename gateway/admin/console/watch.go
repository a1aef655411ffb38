package console

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/commands"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// fresh is up to which age a node's figures count as those of now.
	maxStatsAge = 2500 * time.Millisecond
	// statusWait is how long the catalog's leader is waited for, which knows how far moves are.
	statusTimeout = 300 * time.Millisecond
	// lookBack is how many seconds each node is asked for: an answer may be late.
	lookbackSeconds = 4
	// glances is how often in a second the watcher looks at what this node knows by itself.
	ticksPerSecond = 5
)

// watcher asks all nodes how they are: each second as long as somebody watches, and now and then for alerts.
type watcher struct {
	cfg          *Config
	srv          *session.Server
	statsCommand *command.Info
	journal      health.Journal
	alerts       alertState
	done         chan struct{} // closed when run has ended

	mu      sync.Mutex
	viewers map[chan []byte]bool
	reports map[topology.MemberNumber]*statsReport
	pending map[topology.MemberNumber]bool // those whose answers are awaited
	tasks   taskTracker
}

// told is what a node said last.
type statsReport struct {
	at          time.Time
	node        *stats.Node
	incarnation topology.IncarnationID
}

func newWatcher(cfg *Config) *watcher {
	return &watcher{
		cfg: cfg, srv: cfg.Server, done: make(chan struct{}), statsCommand: cfg.Server.Table.ByFullName([]byte("troupe|stats")), viewers: map[chan []byte]bool{},
		reports: map[topology.MemberNumber]*statsReport{}, pending: map[topology.MemberNumber]bool{},
	}
}

// run looks until ctx ends. A view is sent each second, and at once when a node falls silent or the catalog changes.
func (w *watcher) run(ctx context.Context) {
	defer close(w.done)
	t := time.NewTicker(time.Second / ticksPerSecond)
	defer t.Stop()
	before, disconnected := w.srv.Env.Topology.Load(), 0
	for n := 1; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		d, watched, wasDisconnected := w.srv.Env.Topology.Load(), w.viewerCount() > 0, disconnected
		w.publishEvents(before, d)
		changed := before.Epoch != d.Epoch
		before = d
		if n%ticksPerSecond == 0 && watched {
			w.pollNodes(time.Now())
		}
		if watched {
			if disconnected = len(w.disconnectedNodes()); n%ticksPerSecond == 1 || changed || disconnected != wasDisconnected {
				w.broadcast(w.currentView(ctx))
			}
		}
		if w.srv.Loading() == "" {
			w.checkAlerts(ctx, d, n%(alertIntervalSeconds*ticksPerSecond))
		}
	}
}

// notice tells the journal, the log and subscribers what has happened between two states of the catalog.
func (w *watcher) publishEvents(before, d *topology.Topology) {
	for _, e := range w.journal.Observe(d, time.Now().UnixMilli()) {
		if e.IsLoadBalancing() && d.Leader == d.Self {
			w.cfg.Log.Warn(e.Message)
		}
	}
	for _, text := range w.srv.Importer.TakeEvents() {
		w.journal.Record(health.Event{At: time.Now().UnixMilli(), Message: text, Label: "import"})
	}
	for _, m := range health.SentinelEvents(before, d) {
		w.cfg.Publish(m.Channel, m.Text)
	}
}

// guard does what is due for alerts at a glance. The leader raises them, and so does a node that has lost touch with it.
// Whoever has raised one tells of its end.
func (w *watcher) checkAlerts(ctx context.Context, d *topology.Topology, tick int) {
	if tick == 0 {
		w.probe()
	}
	switch mayRaise := d.Leader == d.Self || len(d.Members) < 2 || w.srv.Fenced(); {
	case !mayRaise && w.alerts.idle():
	case tick == 0:
		w.pollNodes(time.Now())
	case tick == ticksPerSecond:
		notifyAlerts(w.alerts.update(w.currentView(ctx).Findings, time.Now(), mayRaise), d.ClusterName, w.srv.Config.Value("alert-webhook"), w.cfg.Log)
	}
}

// probe finds out what only the file system knows.
func (w *watcher) probe() {
	if w.cfg.Dir != "" {
		w.srv.Samples.DiskUsage.Store(int64(1000 * stats.DiskUsed(w.cfg.Dir)))
	}
	if w.cfg.CertExpiry != nil {
		w.srv.Samples.CertExpiry.Store(w.cfg.CertExpiry().UnixMilli())
	}
}

// cutOff returns the nodes whose processes have answered once, and to which there is no stream now. That is known at
// once when a process is killed, seconds before gossip says so.
func (w *watcher) disconnectedNodes() (nodes []topology.MemberNumber) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d := w.srv.Env.Topology.Load()
	for n, t := range w.reports {
		if m := d.Member(n); m != nil && n != d.Self && m.IncarnationID == t.incarnation && !w.srv.PeerNet.Reachable(n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// words are those of TROUPE STATS.
func (w *watcher) statsArgs(step, since int64) [][]byte {
	return [][]byte{[]byte("troupe"), []byte("stats"), fmt.Append(nil, step), fmt.Append(nil, since)}
}

// askAll asks each node that does not owe an answer.
func (w *watcher) pollNodes(now time.Time) {
	args := w.statsArgs(1, now.Unix()-lookbackSeconds)
	w.storeReport(commands.NodeStats(w.srv, args))
	for _, n := range w.srv.Peers() {
		w.mu.Lock()
		pending := w.pending[n]
		w.pending[n] = true
		w.mu.Unlock()
		if pending {
			continue
		}
		w.srv.Query([]topology.MemberNumber{n}, w.statsCommand, args, nil, func(a session.PeerReplies) {
			eachNode(a, w.storeReport)
			w.mu.Lock()
			delete(w.pending, n)
			w.mu.Unlock()
		})
	}
}

// eachNode calls f with what each node has answered. A node that answers with an error is left out.
func eachNode(a session.PeerReplies, f func(*stats.Node)) {
	a.Each(func(_ topology.MemberNumber, v reply.Value) {
		n := &stats.Node{}
		if !v.IsError() && json.Unmarshal(v.Bulk, n) == nil {
			f(n)
		}
	})
}

// take keeps what a node has told.
func (w *watcher) storeReport(f *stats.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	next := &statsReport{at: time.Now(), node: f}
	if m := w.srv.Env.Topology.Load().Member(topology.MemberNumber(f.Number)); m != nil && w.srv.Loading() == "" {
		next.incarnation = m.IncarnationID
	}
	w.reports[topology.MemberNumber(f.Number)] = next
}

// look puts together what is known now.
func (w *watcher) currentView(ctx context.Context) *view {
	now := time.Now()
	st := w.status(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buildView(st, now)
}

// status returns what the catalog says. What only its leader knows is missing if that does not answer at once.
func (w *watcher) status(ctx context.Context) *session.ClusterStatus {
	if c := w.srv.Recoverer(); c != nil {
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		if st, err := c.Status(ctx); err == nil {
			cut := w.disconnectedNodes()
			st.ApplyLocalView(st.Quorum, func(n topology.MemberNumber) bool { return slices.Contains(cut, n) })
			return st
		}
	}
	d := *w.srv.Env.Topology.Load()
	if len(d.Members) == 0 { // a node on its own
		d.Members = []topology.Member{{Number: d.Self, Name: "this node", Status: topology.Status{State: topology.Up}}}
	}
	st := session.StatusOf(&d)
	if self := st.Node(d.Self); self != nil {
		self.Stall = w.srv.Stall().Description
	}
	return st
}

// gather asks all nodes, and waits for them. One that does not answer in time is missing.
func (w *watcher) gather(ctx context.Context, step, since int64, more ...string) []stats.Node {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout/2)
	defer cancel()
	args := w.statsArgs(step, since)
	for _, word := range more {
		args = append(args, []byte(word))
	}
	all := []stats.Node{*commands.NodeStats(w.srv, args)}
	responses := make(chan session.PeerReplies, 1)
	w.srv.Query(w.srv.Peers(), w.statsCommand, args, nil, func(a session.PeerReplies) { responses <- a })
	select {
	case a := <-responses:
		eachNode(a, func(f *stats.Node) { all = append(all, *f) })
	case <-ctx.Done():
	}
	return all
}

// count returns how many watch.
func (w *watcher) viewerCount() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.viewers)
}

// show sends a view to all who watch. Who has not read the last one gets only this.
func (w *watcher) broadcast(v *view) {
	text, err := json.Marshal(v)
	if err != nil {
		return // there is nothing in a view that JSON has no form for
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

// watch returns a channel that gets views as JSON, until leave is called.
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
