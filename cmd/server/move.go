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

// topicMove is the peer topic for frames between the source and the target of a shard move.
const topicMove peer.Topic = 'M'

// moveCommitter records the outcome of shard moves in the catalog.
type moveCommitter interface {
	// EndMove commits or aborts a move, retrying until ctx is done. It returns nil once the catalog has applied the
	// change.
	EndMove(ctx context.Context, shard int, move uint64, commit bool) error
}

// moveManager tracks the shard moves of which this node is the source or the target. Each moving shard has a mover,
// which drives the state machines of package migrate.
type moveManager struct {
	g         *Gateway
	committer moveCommitter // nil if the node is not in a cluster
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

// stop stops all movers immediately. Their moves end when the catalog notices that the node is down.
func (m *moveManager) stop() {
	m.mu.Lock()
	m.cancel()
	m.mu.Unlock()
	m.wg.Wait()
}

// now returns a monotonic time in milliseconds.
func (m *moveManager) now() int64 { return time.Since(m.started).Milliseconds() }

// applyTopology passes a new topology to the running movers and starts movers for new moves. The shards must already
// have applied the topology.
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

// handleFrame passes a frame to its shard's mover. It runs on an event loop. If there is no mover, the frame is
// dropped: it is either late, or early and will be retransmitted.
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

// peerConnected is called on an event loop when a connection to a peer is established.
func (m *moveManager) peerConnected(to topology.MemberNumber) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.active {
		v.in.addReconnected(to)
	}
}

// removeIfIdle removes a mover that has no move in progress and no pending topology update. It reports whether it did.
func (m *moveManager) removeIfIdle(v *mover) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v.source != nil || v.target != nil || v.in.hasAssignment() {
		return false
	}
	delete(m.active, v.shard)
	return true
}

// Moves returns the progress of the shards that are moving away from this node, sorted by shard.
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
