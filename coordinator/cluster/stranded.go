package cluster

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// A node renews its lease with the leader. If only the link between those two fails, and the node has no replica to
// fail over to, its shards would be unavailable although a quorum can reach it. The leader therefore transfers its role
// to a voter that can reach the node.

const (
	// strandedCheckInterval is the pause between two searches for such a voter.
	strandedCheckInterval = 500 * time.Millisecond
	// minTakeOverInterval limits how often a voter that cannot reach every primary agrees to take over. Without it,
	// leadership would circulate if several links have failed.
	minTakeOverInterval = 30 * time.Second
)

var errNoTakeOver = errors.New("the node cannot reach that member either, or has taken over recently")

type strandedState struct {
	searching    atomic.Bool
	nextTakeOver atomic.Int64 // see Options.leaseNow
}

// checkStranded starts a search for a better leader if a member needs one. It does not block.
func (l *leader) checkStranded(s *catalog.State, v catalog.View) {
	members := slices.DeleteFunc(s.Stranded(v), func(m topology.Member) bool { return m.ID == l.self.id.ID })
	if len(members) == 0 || l.stranded.searching.Swap(true) {
		return
	}
	l.tasks.start(func() {
		defer l.stranded.searching.Store(false)
		for i := range members {
			m := &members[i]
			if !l.net.isRunning(l.tasks.ctx, l.net.actorAddr(m), m.Incarnation) && l.transferFor(m) {
				break
			}
		}
		select {
		case <-l.tasks.ctx.Done():
		case <-time.After(strandedCheckInterval):
		}
	})
}

// transferFor transfers leadership to a voter that can reach m, and reports whether there is one.
func (l *leader) transferFor(m *topology.Member) bool {
	for _, voter := range l.raft.status().Conf.Voters {
		addr := l.net.raftAddr(voter)
		if voter == l.raft.status().ID || addr == "" || addr == l.net.actorAddr(m) {
			continue
		}
		ctx, cancel := context.WithTimeout(l.tasks.ctx, proposeTimeout)
		_, err := l.net.transport.Request(ctx, addr, kindTakeOver, []byte(m.ID))
		cancel()
		if err == nil {
			l.opts.Logger.Warn("cannot reach a node that another voter can reach; transferring catalog leadership",
				"node", m.Name)
			l.execute(catalog.Transfer{RaftID: voter})
			return true
		}
	}
	return false
}

// handleTakeOver responds to transferFor.
func (l *leader) handleTakeOver(ctx context.Context, _ transport.From, id []byte) ([]byte, error) {
	topo := l.store.topology()
	if topo == nil || l.opts.leaseNow() < l.stranded.nextTakeOver.Load() && !l.reachesAllPrimaries(ctx, topo) {
		return nil, errNoTakeOver
	}
	if m := topo.ByID(string(id)); m == nil || !l.net.isRunning(ctx, l.net.actorAddr(m), m.Incarnation) {
		return nil, errNoTakeOver
	}
	l.stranded.nextTakeOver.Store(l.opts.leaseNow() + minTakeOverInterval.Milliseconds())
	return nil, nil
}

func (l *leader) reachesAllPrimaries(ctx context.Context, topo *topology.Topology) bool {
	for i := range topo.Members {
		m := &topo.Members[i]
		hasShards := slices.ContainsFunc(topo.Assignments, func(a topology.Assignment) bool {
			return a.Primary == m.Number
		})
		if hasShards && m.Number != topo.Self && !l.net.isRunning(ctx, l.net.actorAddr(m), m.Incarnation) {
			return false
		}
	}
	return true
}
