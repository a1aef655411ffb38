package mover

import (
	"encoding/binary"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/pace"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/migrate"
	"github.com/troupedb/troupe/shard"
)

// moveTick is how often a move's state machine is ticked.
const moveTick = migrate.PollInterval * time.Millisecond

// mover drives all moves of one shard to or from this node, one after another. Its goroutine feeds events to the
// current move's state machine and executes the resulting actions. Having one goroutine per shard keeps the actions of
// successive moves in order.
type mover struct {
	*Manager
	shard  int
	handle *shard.Handle
	in     inbox
	status atomic.Pointer[Progress] // nil unless this node is the source of a move

	// The remaining fields belong to the mover's goroutine.
	source     *migrate.Source // at most one of source and target is non-nil
	target     *migrate.Target
	initial    topology.Assignment // the shard's assignment when the move began
	peerShard  int                 // see assignmentUpdate
	startedAt  time.Time
	sealedAt   atomic.Int64  // when the shard was sealed, in nanoseconds since Manager.started; 0 if not sealed
	proposedAt time.Duration // when the commit was first proposed, relative to Manager.started; 0 if not proposed
	proposal   *proposal
	pacer      pacer

	unsyncedBytes int         // what the target has imported since it last began a sync
	syncingEarly  atomic.Bool // the goroutine of syncEarly is running
}

func newMover(m *Manager, shard int) *mover {
	mv := &mover{Manager: m, shard: shard, handle: m.opts.Shards.Get(shard)}
	mv.in.wake = make(chan struct{}, 1)
	return mv
}

// run processes events until the shard is no longer moving.
func (m *mover) run() {
	ticker := m.opts.Clock.NewTicker(moveTick)
	defer ticker.Stop()
	for !m.removeIfIdle(m) {
		select {
		case <-m.ctx.Done():
			return
		case <-m.in.wake:
		case <-ticker.C:
		}
		m.step(m.in.drain())
	}
}

// step feeds events to the state machines. It recovers from panics, which would otherwise crash the node and lose its
// in-memory data.
func (m *mover) step(ev events) {
	defer func() {
		if p := recover(); p != nil {
			m.opts.OnPanic(p)
		}
	}()
	if ev.assignment != nil {
		m.handleAssignment(*ev.assignment)
	}
	for _, n := range ev.reconnected {
		m.handleReconnect(n)
	}
	for i := range ev.frames {
		m.handleFrame(&ev.frames[i])
	}
	for i := range ev.results {
		m.handleResult(&ev.results[i])
	}
	if s := m.source; s != nil {
		if !m.withinNode() && m.opts.Peers.Suspected(m.initial.MoveTarget) {
			m.execute(s.Suspected(m.now()))
		}
		m.execute(s.Tick(m.now(), int(m.handle.Stats().ExportPendingBytes.Load())))
		m.exportChunk()
		m.updateStatus()
	}
}

// handleAssignment applies a new assignment of the shard, which may end one move and begin the next. It starts
// either a Source or a Target, because the two sides of a move have separate movers even within one node.
func (m *mover) handleAssignment(update assignmentUpdate) {
	if s := m.source; s != nil {
		m.execute(s.Assigned(update.Assignment, m.now()))
		if s.Done() {
			m.finish(update.Assignment)
		}
	}
	if t := m.target; t != nil {
		m.execute(t.Assigned(update.Assignment))
		if t.Done() {
			m.finish(update.Assignment)
		}
	}
	if m.source != nil || m.target != nil {
		return
	}
	switch {
	case update.isSource:
		m.begin(update)
		switcher := m.opts.Switcher
		if switcher != nil && update.SplitAt == 0 && switcher.SwapRoles(m.ctx, m.shard, update.MoveTarget) {
			return // The switchover is done and the new topology has been applied.
		}
		m.source = migrate.NewSource(m.shard, update.Assignment, m.now())
		m.execute(m.source.Begin(m.now()))
	case update.isTarget:
		m.begin(update)
		m.target = migrate.NewTarget(m.shard, update.Assignment)
		m.execute(m.target.Begin())
	}
}

func (m *mover) begin(update assignmentUpdate) {
	m.initial, m.peerShard, m.startedAt = update.Assignment, update.peerShard, time.Now()
	m.sealedAt.Store(0)
	m.proposedAt, m.pacer = 0, pacer{Pacer: pace.Pacer{Factor: pace.CopyFactor}}
	if log, subject := m.logger(); update.isSource || !m.withinNode() {
		log.Info(subject + " started")
	}
}

// withinNode reports whether the current move is a split whose child stays on this node.
func (m *mover) withinNode() bool { return m.initial.Primary == m.initial.MoveTarget }

// logger returns a logger with the fields of the current move, and the words with which its messages begin.
func (m *mover) logger() (log *slog.Logger, subject string) {
	// A child always has a higher number than its parent.
	log = m.opts.Logger.With("shard", min(m.shard, m.peerShard), "move", m.initial.MoveID, "from", m.initial.Primary,
		"to", m.initial.MoveTarget)
	if m.initial.SplitAt == 0 {
		return log, "shard move"
	}
	return log.With("new_shard", max(m.shard, m.peerShard), "slot", m.initial.SplitAt), "shard split"
}

// finish logs the outcome of the current move and clears its state.
func (m *mover) finish(current topology.Assignment) {
	outcome := migrate.OutcomeOf(m.initial, current)
	if m.target != nil && outcome == migrate.Aborted {
		m.handle.LogMoveAborted(m.initial.MoveID)
	}
	log, subject := m.logger()
	log = log.With("outcome", outcome.String(), "duration", time.Since(m.startedAt))
	if s := m.source; s != nil {
		st := s.Status()
		log = log.With("keys", st.Keys, "bytes", st.Bytes)
		if at := m.sealedAt.Load(); at != 0 {
			log = log.With("sealed_for", time.Since(m.started)-time.Duration(at))
		}
		if m.proposedAt != 0 {
			log = log.With("deciding_for", time.Since(m.started)-m.proposedAt)
		}
		if st.AbortReason != "" {
			log = log.With("reason", st.AbortReason)
		}
	}
	switch {
	case m.target != nil && m.target.Err() != nil:
		log.Error("shard moved without its data and remains closed", "error", m.target.Err())
	case m.target != nil && m.withinNode(): // The source logs the outcome.
	case outcome == migrate.Committed || outcome == migrate.SwitchedOver:
		log.Info(subject + " complete")
	default:
		log.Warn(subject + " did not complete")
	}
	m.cancelProposal()
	m.source, m.target = nil, nil
	m.status.Store(nil)
}

// handleReconnect notifies the state machine if the reconnected member n is the other side of the move.
func (m *mover) handleReconnect(n topology.MemberNumber) {
	switch {
	case m.source != nil && n == m.initial.MoveTarget:
		m.execute(m.source.Reconnected(m.now()))
	case m.target != nil && n == m.initial.Primary:
		m.execute(m.target.Reconnected())
	}
}

func (m *mover) handleFrame(received *receivedFrame) {
	switch {
	case m.source != nil && received.from == m.initial.MoveTarget:
		if received.frame.Kind == migrate.FrameAck {
			m.pacer.targetCommands, _ = binary.Uvarint(received.frame.Body)
		}
		m.execute(m.source.Frame(&received.frame, m.now()))
	case m.target != nil && received.from == m.initial.Primary:
		m.execute(m.target.Frame(&received.frame))
	}
}

func (m *mover) handleResult(r *shardResult) {
	if r.imported && r.err == nil && !r.durable {
		onDisk := m.opts.Disk.Durable()
		if r.complete && (onDisk || m.withinNode()) || onDisk && m.unsyncedBytes >= maxUnsyncedBytes {
			m.syncImport(*r)
			return
		}
		if onDisk && m.unsyncedBytes >= earlySyncBytes {
			m.syncEarly()
		}
	}
	switch s, t := m.source, m.target; {
	case r.imported && t != nil && r.move == t.Move():
		m.execute(t.Imported(r.complete, r.err))
	case !r.imported && s != nil && r.move == s.Move():
		m.execute(s.Chunk(r.chunk, r.done, r.err, r.progress, m.now()))
		m.pauseAfterChunk()
	}
}

// The shard is sealed during the final sync of an import, so little must be left to write by then. The target begins a
// sync after earlySyncBytes. If maxUnsyncedBytes arrive during that sync, the import waits for the disk.
const (
	earlySyncBytes   = 2 << 20
	maxUnsyncedBytes = 16 << 20
)

// syncEarly begins to sync the import so far, unless the previous such sync is still running.
func (m *mover) syncEarly() {
	if m.syncingEarly.Swap(true) {
		return
	}
	m.unsyncedBytes = 0
	m.wg.Go(func() {
		defer m.syncingEarly.Store(false)
		_ = m.opts.Disk.Sync() // Only the final sync decides whether the import is durable.
	})
}

// syncImport syncs the import so far to disk and then queues its result again. The source drops its data once the move
// commits, so without the sync a power loss could lose the whole shard instead of only the latest writes.
//
// Frames between nodes pass the output gate, so the target's replicas have the import before the source learns that it
// is complete. Within one node there is no gate, so syncImport also waits for the replicas.
func (m *mover) syncImport(r shardResult) {
	r.durable, m.unsyncedBytes = true, 0
	log := m.opts.Log
	awaitReplicas := m.withinNode() && !log.Disabled()
	m.wg.Go(func() {
		if m.opts.Disk.Durable() {
			r.err = m.opts.Disk.Sync()
		}
		if r.err == nil && awaitReplicas {
			r.err = log.AwaitCommit(m.ctx, log.Last())
		}
		m.in.addResult(r)
	})
}

// updateStatus publishes the move's progress for Manager.Moves.
func (m *mover) updateStatus() {
	s := m.source
	if s == nil {
		return
	}
	st := s.Status()
	m.status.Store(&Progress{
		ID: st.Move, Shard: st.Shard, From: m.initial.Primary, To: st.To, Phase: st.Phase,
		Started: m.opts.Clock.WallAt(m.startedAt).UnixMilli(), Bytes: st.Bytes,
		KeysSent: int64(st.Keys), KeysLeft: int64(st.Remaining),
	})
}
