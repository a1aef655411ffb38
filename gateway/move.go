package gateway

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/migrate"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
)

// topicMove is the topic of frames between the source and the target of a move.
const topicMove peer.Topic = 'M'

// decider ends moves in the catalog.
type decider interface {
	// EndMove commits or aborts a move. It retries until ctx ends. nil: the catalog has done it.
	EndMove(ctx context.Context, shard int, move uint64, commit bool) error
}

// movers are the moves that this node is the source or the target of. Each has a mover, which drives the engine of
// package migrate.
type movers struct {
	g      *Gateway
	decide decider // nil: the node is not in a cluster
	began  time.Time
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu   sync.Mutex
	live map[int]*mover
}

func newMovers(g *Gateway) *movers {
	m := &movers{g: g, began: time.Now(), live: map[int]*mover{}}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	g.peers.Listen(topicMove, m.hear)
	g.peers.OnOpen(m.linked)
	return m
}

// stop ends all movers at once. Their moves end when the catalog notices that the node is gone.
func (m *movers) stop() {
	m.mu.Lock()
	m.cancel()
	m.mu.Unlock()
	m.done.Wait()
}

// now is a monotonic time in milliseconds.
func (m *movers) now() int64 { return time.Since(m.began).Milliseconds() }

// follow tells the movers of a newer directory, and starts movers for new moves. The shards themselves have followed
// the directory already.
func (m *movers) follow(d *directory.Topology) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		return
	}
	for i, p := range d.Assignments {
		v := m.live[i]
		if v == nil && p.MoveTarget != 0 && (p.Primary == d.Self || p.MoveTarget == d.Self) {
			v = newMover(m, i)
			m.live[i] = v
			m.done.Go(v.run)
		}
		if v != nil {
			v.in.learn(known{p, d.Self})
		}
	}
}

// hear handles a frame, on an event loop. It drops a frame without a mover: that is early, and is sent again, or late.
func (m *movers) hear(from directory.MemberNumber, content []byte, _ func([]byte)) error {
	f, err := migrate.Parse(content)
	if err != nil {
		return err
	}
	m.mu.Lock()
	v := m.live[int(f.Shard)]
	m.mu.Unlock()
	if v != nil {
		v.in.arrive(from, f)
	}
	return nil
}

// linked is called, on an event loop, when there is a stream to a peer again.
func (m *movers) linked(to directory.MemberNumber) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.live {
		v.in.linked(to)
	}
}

// retire removes a mover whose move has ended, unless a newer directory waits for it.
func (m *movers) retire(v *mover) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v.source != nil || v.target != nil || v.in.unlearned() {
		return false
	}
	delete(m.live, v.shard)
	return true
}

// Moves returns the progress of the shards that move away from this node, in the order of shards.
func (g *Gateway) Moves() []session.MoveStatus {
	m := g.movers
	m.mu.Lock()
	defer m.mu.Unlock()
	moves := []session.MoveStatus{}
	for _, v := range m.live {
		if st := v.status.Load(); st != nil {
			moves = append(moves, *st)
		}
	}
	slices.SortFunc(moves, func(a, b session.MoveStatus) int { return cmp.Compare(a.Shard, b.Shard) })
	return moves
}
