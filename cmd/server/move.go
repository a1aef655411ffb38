package server

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/migrate"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
)

// topicMove is the topic of frames between the source and the target of a move.
const topicMove peer.Topic = 'M'

// decider ends moves in the catalog.
type moveCommitter interface {
	// EndMove commits or aborts a move. It retries until ctx ends. nil: the catalog has done it.
	EndMove(ctx context.Context, shard int, move uint64, commit bool) error
}

// movers are the moves that this node is the source or the target of. Each has a mover, which drives the engine of
// package migrate.
type moveManager struct {
	g         *Gateway
	committer moveCommitter // nil: the node is not in a cluster
	started   time.Time
	ctx       context.Context
	cancel    context.CancelFunc
	wg        sync.WaitGroup

	mu     sync.Mutex
	active map[int]*mover
}

func newMoveManager(g *Gateway) *moveManager {
	m := &moveManager{g: g, started: time.Now(), active: map[int]*mover{}}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	g.peers.Listen(topicMove, m.handleFrame)
	g.peers.OnOpen(m.peerConnected)
	return m
}

// stop ends all movers at once. Their moves end when the catalog notices that the node is gone.
func (m *moveManager) stop() {
	m.mu.Lock()
	m.cancel()
	m.mu.Unlock()
	m.wg.Wait()
}

// now is a monotonic time in milliseconds.
func (m *moveManager) now() int64 { return time.Since(m.started).Milliseconds() }

// follow tells the movers of a newer directory, and starts movers for new moves. The shards themselves have followed
// the directory already.
func (m *moveManager) applyTopology(d *topology.Topology) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		return
	}
	for i, p := range d.Assignments {
		v := m.active[i]
		if v == nil && p.MoveTarget != 0 && (p.Primary == d.Self || p.MoveTarget == d.Self) {
			v = newMover(m, i)
			m.active[i] = v
			m.wg.Go(v.run)
		}
		if v != nil {
			v.in.setAssignment(assignmentUpdate{p, d.Self})
		}
	}
}

// hear handles a frame, on an event loop. It drops a frame without a mover: that is early, and is sent again, or late.
func (m *moveManager) handleFrame(from topology.MemberNumber, content []byte, _ func([]byte)) error {
	f, err := migrate.Parse(content)
	if err != nil {
		return err
	}
	m.mu.Lock()
	v := m.active[int(f.Shard)]
	m.mu.Unlock()
	if v != nil {
		v.in.addFrame(from, f)
	}
	return nil
}

// linked is called, on an event loop, when there is a stream to a peer again.
func (m *moveManager) peerConnected(to topology.MemberNumber) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.active {
		v.in.addReconnected(to)
	}
}

// retire removes a mover whose move has ended, unless a newer directory waits for it.
func (m *moveManager) removeIfIdle(v *mover) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v.source != nil || v.target != nil || v.in.hasAssignment() {
		return false
	}
	delete(m.active, v.shard)
	return true
}

// Moves returns the progress of the shards that move away from this node, in the order of shards.
func (g *Gateway) Moves() []session.MoveStatus {
	m := g.movers
	m.mu.Lock()
	defer m.mu.Unlock()
	moves := []session.MoveStatus{}
	for _, v := range m.active {
		if st := v.status.Load(); st != nil {
			moves = append(moves, *st)
		}
	}
	slices.SortFunc(moves, func(a, b session.MoveStatus) int { return cmp.Compare(a.Shard, b.Shard) })
	return moves
}
