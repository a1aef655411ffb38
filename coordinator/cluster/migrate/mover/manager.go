// Package mover runs shard moves. Each moving shard has a goroutine that feeds events to the state machines of package
// migrate and carries out their actions on the shard, the network and the catalog.
package mover

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/migrate"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Committer records the outcome of shard moves in the catalog.
type Committer interface {
	// EndMove commits or aborts a move, retrying until ctx is done. It returns nil once the catalog has applied the
	// change.
	EndMove(ctx context.Context, shard int, move uint64, commit bool) error
}

// Peers sends frames to other nodes.
type Peers interface {
	// SendFrame sends a frame that consists of header and body. Delivery is not guaranteed.
	SendFrame(to topology.MemberNumber, header, body []byte)
	// Suspected reports whether a member is suspected of being down.
	Suspected(topology.MemberNumber) bool
}

// Switcher moves a shard by promoting an existing replica (a switchover), which copies no data.
type Switcher interface {
	// SwapRoles tries to switch the shard over to the given member, and reports whether it succeeded.
	SwapRoles(ctx context.Context, shard int, to topology.MemberNumber) bool
}

// Disk is the node's on-disk log.
type Disk interface {
	// Durable reports whether the node has an on-disk log.
	Durable() bool
	// Sync makes everything in the log durable.
	Sync() error
}

// Options holds the dependencies of a Manager.
type Options struct {
	Shards    *shard.List
	Topology  *topology.Store
	Peers     Peers
	Disk      Disk
	Log       *changelog.Log // may be nil
	Clock     *clock.Clock
	Committer Committer // nil only in tests, whose moves then never end
	Switcher  Switcher  // nil if the node does not replicate
	// CommandCount returns the number of commands served. Moves slow down while the count is rising.
	CommandCount func() uint64
	// PromotionPending reports whether it is not durable yet that this node has opened a promoted shard.
	PromotionPending func() bool
	// OnPanic is called with the panic value when a mover recovers from a panic.
	OnPanic func(any)
	Logger  *slog.Logger
}

// Progress describes an outgoing shard move.
type Progress struct {
	ID                        uint64
	Shard                     int
	From, To                  topology.MemberNumber
	Phase                     string
	Started                   int64 // in Unix milliseconds
	Bytes, KeysSent, KeysLeft int64
}

// Manager tracks this node's incoming and outgoing shard moves. It is safe for concurrent use.
type Manager struct {
	opts    Options
	started time.Time
	ctx     context.Context
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	mu     sync.Mutex
	active map[int]*mover
	// abortedMove is the last move that this node gave up as its source, and abortCause says why.
	abortedMove uint64
	abortCause  string
}

// New returns a Manager. The caller must pass frames from other nodes to HandleFrame, and report new connections to
// PeerConnected.
func New(opts Options) *Manager {
	m := &Manager{opts: opts, started: time.Now(), active: map[int]*mover{}}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Active returns the number of incoming and outgoing moves.
func (m *Manager) Active() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.active)
}

// Stop stops all movers immediately. Their moves end when the catalog notices that the node is down.
func (m *Manager) Stop() {
	m.mu.Lock()
	m.cancel()
	m.mu.Unlock()
	m.wg.Wait()
}

// now returns a monotonic time in milliseconds.
func (m *Manager) now() int64 { return time.Since(m.started).Milliseconds() }

// ApplyTopology passes a new topology to the running movers and starts movers for new moves. The shards must already
// have applied the topology.
func (m *Manager) ApplyTopology(topo *topology.Topology) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		return
	}
	// The child of a split is not in the topology until the split commits. Its target therefore gets a second mover,
	// which runs under the child's future number and follows the parent's assignment. That mover gets the child's own
	// assignment after a commit, and an empty one after an abort.
	child, ofChild := topo.Shards(), assignmentUpdate{}
	for i, a := range topo.Assignments {
		update := assignmentUpdate{Assignment: a, peerShard: i}
		if a.MoveTarget != 0 {
			// The source needs the shard to be open, and the target's replicas must receive the move from its start.
			update.isSource = a.Primary == topo.Self && !a.AwaitsLinks()
			update.isTarget = a.MoveTarget == topo.Self && topo.UnlinkedMoveReplicas(&a).Len() == 0
		}
		if a.SplitAt != 0 {
			ofChild = assignmentUpdate{Assignment: a, isTarget: update.isTarget, peerShard: i}
			update.isTarget, update.peerShard = false, child
		}
		m.assign(i, update)
	}
	m.assign(child, ofChild)
}

// assign passes an update to a shard's mover, which it starts if necessary. The caller must hold m.mu.
func (m *Manager) assign(shard int, update assignmentUpdate) {
	mv := m.active[shard]
	if mv == nil && (update.isSource || update.isTarget) {
		mv = newMover(m, shard)
		m.active[shard] = mv
		m.wg.Go(mv.run)
	}
	if mv != nil {
		mv.in.setAssignment(update)
	}
}

// HandleFrame passes a frame to its shard's mover. It runs on an event loop. If there is no mover, the frame is
// dropped: either its move has ended, or this node has not seen the move yet and the frame will be retransmitted.
func (m *Manager) HandleFrame(from topology.MemberNumber, content []byte) error {
	f, err := migrate.Parse(content)
	if err != nil {
		return err
	}
	m.deliver(from, f)
	return nil
}

func (m *Manager) deliver(from topology.MemberNumber, f migrate.Frame) {
	m.mu.Lock()
	mv := m.active[int(f.Shard)]
	m.mu.Unlock()
	if mv != nil {
		mv.in.addFrame(from, f)
	}
}

// PeerConnected is called on an event loop when a connection to a peer is established.
func (m *Manager) PeerConnected(peer topology.MemberNumber) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, mv := range m.active {
		mv.in.addReconnected(peer)
	}
}

// removeIfIdle removes mv if it has no move in progress and no pending topology update, and reports whether mv was
// removed.
func (m *Manager) removeIfIdle(mv *mover) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if mv.source != nil || mv.target != nil || mv.in.hasAssignment() {
		return false
	}
	delete(m.active, mv.shard)
	return true
}

// Moves returns the progress of the shards that are moving away from this node, sorted by shard.
func (m *Manager) Moves() []Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	moves := []Progress{}
	for _, mv := range m.active {
		if st := mv.status.Load(); st != nil {
			moves = append(moves, *st)
		}
	}
	slices.SortFunc(moves, func(a, b Progress) int { return cmp.Compare(a.Shard, b.Shard) })
	return moves
}

// LastAbort returns the ID of the last move or split that this node gave up as its source, and the cause. It returns
// zero values if there has been none.
func (m *Manager) LastAbort() (move uint64, cause string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.abortedMove, m.abortCause
}

func (m *Manager) recordAbort(move uint64, cause string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.abortedMove, m.abortCause = move, cause
}
