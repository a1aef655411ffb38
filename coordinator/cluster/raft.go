package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
	"github.com/troupedb/troupe/coordinator/cluster/consensus/runner"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// raftGroup runs this node's instance of the catalog's Raft group, which applies entries to the store. It replaces the
// instance when the node discards its log or the cluster is recovered.
type raftGroup struct {
	opts  *Options
	self  *localNode
	store *store
	net   *nodeNetwork

	current atomic.Pointer[runner.Runner] // nil while Raft is not running
	// replacing is held while this node recovers the cluster or joins a recovered one.
	replacing syncutil.LongMutex
}

func (g *raftGroup) start(bootstrap bool) error {
	id := g.self.id.RaftID
	r, err := runner.Start(runner.Config{
		Log: g.self.dir.log, Bootstrap: bootstrap, Clock: g.opts.Clock,
		Node: consensus.Config{
			// The seed includes the ID, because nodes that start at the same instant need different election timeouts.
			ID: id, Machine: g.store, Seed: g.self.incarnation ^ id,
			Warn: func(format string, args ...any) { g.opts.Logger.Warn("catalog: " + fmt.Sprintf(format, args...)) },
			Info: func(format string, args ...any) { g.opts.Logger.Info("catalog: " + fmt.Sprintf(format, args...)) },
		},
		Send:    func(to uint64, msg []byte) { g.send(id, to, msg) },
		Observe: g.store.setStatus, RetrySave: g.retrySave,
	})
	if err != nil {
		return fmt.Errorf("start catalog: %w", err)
	}
	g.store.initStatus(r.Status())
	g.install(r)
	return nil
}

// install makes r the current runner. Callers of store.Await are woken now, and again when r stops.
func (g *raftGroup) install(r *runner.Runner) {
	g.current.Store(r)
	g.store.wake()
	go func() {
		<-r.Done()
		g.store.wake()
	}()
}

// runner returns the node's Raft runner, or nil if it has not been started.
func (g *raftGroup) runner() *runner.Runner { return g.current.Load() }

// status returns the Raft status, or the zero value if Raft is not running. Requests from other nodes may arrive before
// Raft has started.
func (g *raftGroup) status() consensus.Status {
	if r := g.runner(); r != nil {
		return r.Status()
	}
	return consensus.Status{}
}

// commitTimeout limits an attempt to commit an entry. The entry may have to wait for a sync in progress and then for
// its own.
func (g *raftGroup) commitTimeout() time.Duration {
	st := g.status()
	return min(proposeTimeout+2*syncTime(&st), maxCommitTimeout)
}

func syncTime(st *consensus.Status) time.Duration {
	return time.Duration(st.SyncTicks) * runner.DefaultTick
}

// replace installs the runner that ForceNewGroup returned.
func (g *raftGroup) replace(r *runner.Runner) {
	g.store.setStatus(r.Status())
	g.install(r)
}

// stopped returns an error if Raft has stopped permanently. It waits for any recovery in progress, because a recovery
// replaces the runner.
func (g *raftGroup) stopped() error {
	r := g.runner()
	select {
	case <-r.Done():
	default:
		return nil
	}
	g.replacing.Lock()
	defer g.replacing.Unlock()
	if current := g.runner(); current != nil && current != r {
		return nil
	}
	return fmt.Errorf("catalog stopped: %w", cmp.Or(r.Err(), errStopped))
}

// watchFailure calls failed if Raft stops with an error before ctx is done.
func (g *raftGroup) watchFailure(ctx context.Context, failed func(error)) {
	var failure error
	hasFailed := func() bool {
		if r := g.runner(); r != nil {
			failure = r.Err()
		}
		return failure != nil
	}
	if g.store.Await(ctx, hasFailed) == nil {
		g.opts.Logger.Error("catalog stopped: shutting down", "error", failure)
		failed(fmt.Errorf("catalog stopped: %w", failure))
	}
}

// resume starts Raft on an existing log, and returns once the entries known to be committed have been applied. If the
// log contains no cluster, the node stopped before it became a member, and resume discards the log.
func (g *raftGroup) resume(ctx context.Context) error {
	if g.self.dir.log.Empty() {
		return nil
	}
	if err := g.start(false); err != nil {
		return err
	}
	r := g.runner()
	select {
	case <-r.Replayed():
	case <-ctx.Done():
		return fmt.Errorf("replay catalog log: %w", ctx.Err())
	case <-r.Done():
		return fmt.Errorf("catalog log in --dir %s: %w", g.opts.Dir, r.Err())
	}
	id, name := g.store.cluster()
	if id != "" && name != g.opts.Cluster {
		return fmt.Errorf("--dir %s belongs to cluster %q: use --cluster %[2]s, or a different --dir for cluster %q",
			g.opts.Dir, name, g.opts.Cluster)
	}
	if id != "" && g.opts.Isolated && len(g.store.topology().Members) > 1 {
		return fmt.Errorf("--dir %s belongs to a multi-node cluster: remove --isolated, or use a different --dir",
			g.opts.Dir)
	}
	if id != "" {
		return nil
	}
	return g.discard()
}

// discard stops Raft and discards its log. It is called when the node cannot join the cluster that the log belongs to,
// or when the log is outdated. The next log gets a new Raft ID.
func (g *raftGroup) discard() error {
	g.runner().Stop()
	g.current.Store(nil)
	g.store.reset()
	newIdentity, err := g.self.dir.resetLog(g.self.id)
	// Assign only RaftID, because other goroutines may be reading the other fields.
	g.self.id.RaftID = newIdentity.RaftID
	return err
}

// leaderAddr returns the control address of the catalog's leader, or "" if the leader is unknown or is this node.
func (g *raftGroup) leaderAddr() string {
	if st := g.status(); !st.IsLeader {
		return g.net.raftAddr(st.Leader)
	}
	return ""
}

func (g *raftGroup) send(from, to uint64, msg []byte) {
	if addr := g.net.raftAddr(to); addr != "" {
		g.net.transport.Send(addr, kindRaft, troupev1.Encode(&troupev1.RaftMessage{From: from, To: to, Message: msg}))
	}
}

func (g *raftGroup) handleMessage(from transport.From, payload []byte) {
	var m troupev1.RaftMessage
	if err := troupev1.Decode(payload, &m); err != nil {
		g.opts.Logger.Warn("invalid raft message", "from", from.Address, "error", err)
		return
	}
	g.net.nodes.setRaftAddr(m.From, from.Address)
	if r := g.runner(); r != nil && m.To == r.Status().ID {
		r.Step(m.Message)
	}
}

// neededForQuorum reports whether the catalog would stall if this node stopped now: the node is the leader, it knows of
// no leader, or the other voters are not a majority.
func (g *raftGroup) neededForQuorum() bool { return g.leaderAddr() == "" || !g.othersFormQuorum() }

// othersFormQuorum reports whether the voters other than this node are a majority.
func (g *raftGroup) othersFormQuorum() bool {
	st := g.status()
	others := 0
	for _, id := range st.Conf.Voters {
		if id != g.self.id.RaftID {
			others++
		}
	}
	return others > len(st.Conf.Voters)/2
}

// quorumProgress describes the nodes that the catalog needs in order to elect a leader. It returns "" if there is a
// leader or this node does not know the voters.
func (g *raftGroup) quorumProgress() string {
	st, present := g.store.raftStatus(), []string{}
	if id, _ := g.store.cluster(); st.Leader != 0 || len(st.Conf.Voters) == 0 || id == "" {
		return ""
	}
	if advice := g.net.rejections.advice(); advice != "" {
		return "waiting for quorum: " + advice
	}
	var absent []string
	g.store.read(func(s *catalog.State) {
		for _, id := range st.Conf.Voters {
			m := s.ByRaftID(id)
			switch {
			case m == nil:
				absent = append(absent, "a node that has left")
			case g.net.restartedWithoutState(m):
				absent = append(absent, m.Name+", which was restarted without its --dir")
			case m.ID == g.self.id.ID || g.net.nodes.alive(m.ID):
				present = append(present, m.Name)
			default:
				absent = append(absent, describeMember(&m.Member))
			}
		}
	})
	quorum := len(st.Conf.Voters)/2 + 1
	if len(present) >= quorum {
		progress := "waiting for a catalog leader to be elected"
		// Other nodes may have a newer configuration in which an unresponsive member is a voter.
		if missing := g.net.unresponsiveMembers(); missing != "" {
			progress += "; the election may need " + missing
		}
		return progress
	}
	slices.Sort(absent)
	progress := fmt.Sprintf("waiting for quorum: the catalog needs %d of its %d voters (1, 3 or 5 nodes vote), but %s "+
		"missing: %s. Start the missing nodes",
		quorum, len(st.Conf.Voters), countWithVerb(len(absent)), strings.Join(absent, "; "))
	if g.opts.Witness { // A witness cannot recover the cluster by itself.
		return progress
	}
	return progress + ". Only if they are permanently lost, run `troupe cluster recover`, which discards the data " +
		"that only they have"
}

func countWithVerb(n int) string {
	if n == 1 {
		return "one is"
	}
	return fmt.Sprintf("%d are", n)
}

// confirmQuorum returns an error unless this node hears from a quorum, directly or through the leader. A node must call
// it before it acts on the silence of another. A node that can only send takes all others for failed, and its proposals
// would still commit.
func (g *raftGroup) confirmQuorum(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	return g.runner().ReadIndex(ctx)
}
