package mover

import (
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/migrate"
	"github.com/troupedb/troupe/shard"
)

// moveTick is how often a move's state machine is ticked.
const moveTick = migrate.PollInterval * time.Millisecond

// mover drives the successive moves of one shard from or to this node. Its goroutine feeds events to the move's state
// machine and executes the resulting actions. The shard receives the actions of all its moves in order.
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
	startedAt  time.Time
	sealedAt   atomic.Int64  // when the shard was sealed, in nanoseconds since started; 0 if it was not
	proposedAt time.Duration // when the commit was first proposed, relative to started; 0 if it was not
	proposal   *proposal
	pacer      pacer
}

func newMover(m *Manager, shard int) *mover {
	v := &mover{Manager: m, shard: shard, handle: m.o.Shards[shard]}
	v.in.wake = make(chan struct{}, 1)
	return v
}

// run processes events until the shard is no longer moving.
func (v *mover) run() {
	ticker := time.NewTicker(moveTick)
	defer ticker.Stop()
	for !v.removeIfIdle(v) {
		select {
		case <-v.ctx.Done():
			return
		case <-v.in.wake:
		case <-ticker.C:
		}
		v.step(v.in.drain())
	}
}

// step feeds events to the state machines. It recovers from panics, which would otherwise crash the node and lose its
// in-memory data.
func (v *mover) step(ev events) {
	defer func() {
		if p := recover(); p != nil {
			v.o.OnPanic(p)
		}
	}()
	if ev.assignment != nil {
		v.handleAssignment(*ev.assignment)
	}
	for _, n := range ev.reconnected {
		v.handleReconnect(n)
	}
	for i := range ev.frames {
		v.handleFrame(&ev.frames[i])
	}
	for i := range ev.results {
		v.handleResult(&ev.results[i])
	}
	if s := v.source; s != nil {
		if v.o.Peers.Suspected(v.initial.MoveTarget) {
			v.execute(s.Suspected(v.now()))
		}
		v.execute(s.Tick(v.now(), int(v.handle.Stats().ExportPendingBytes.Load())))
		v.pauseIfAcked()
		v.exportChunk()
		v.updateStatus()
	}
}

// handleAssignment applies a new assignment of the shard, which may end one move and begin the next.
func (v *mover) handleAssignment(k assignmentUpdate) {
	if s := v.source; s != nil {
		if v.execute(s.Assigned(k.Assignment, v.now())); s.Done() {
			v.finish(k.Assignment)
		}
	}
	if t := v.target; t != nil {
		if v.execute(t.Assigned(k.Assignment)); t.Done() {
			v.finish(k.Assignment)
		}
	}
	if k.MoveTarget == 0 || v.source != nil || v.target != nil {
		return
	}
	switch k.self {
	case k.Primary:
		v.begin(k.Assignment)
		if p := v.o.Switcher; p != nil && p.SwapRoles(v.ctx, v.shard, k.MoveTarget) {
			return // the switchover is done and the new topology has been applied
		}
		v.source = migrate.NewSource(v.shard, k.Assignment, v.now())
		v.execute(v.source.Begin(v.now()))
	case k.MoveTarget:
		v.begin(k.Assignment)
		v.target = migrate.NewTarget(v.shard, k.Assignment)
		v.execute(v.target.Begin())
	}
}

func (v *mover) begin(p topology.Assignment) {
	v.initial, v.startedAt = p, time.Now()
	v.sealedAt.Store(0)
	v.proposedAt, v.pacer = 0, pacer{}
	v.commandDelta() // ignore commands that ran before the move
	v.o.Logger.Info("shard move started", "shard", v.shard, "move", p.MoveID, "from", p.Primary, "to", p.MoveTarget)
}

// finish logs the outcome of the current move and clears its state.
func (v *mover) finish(current topology.Assignment) {
	verdict := migrate.OutcomeOf(v.initial, current)
	log := v.o.Logger.With("shard", v.shard, "move", v.initial.MoveID, "from", v.initial.Primary,
		"to", v.initial.MoveTarget, "outcome", verdict.String(), "duration", time.Since(v.startedAt))
	if s := v.source; s != nil {
		st := s.Status()
		log = log.With("keys", st.Keys, "bytes", st.Bytes)
		if at := v.sealedAt.Load(); at != 0 {
			log = log.With("sealed", time.Since(v.started)-time.Duration(at))
		}
		if v.proposedAt != 0 {
			log = log.With("deciding", time.Since(v.started)-v.proposedAt)
		}
		if st.AbortReason != "" {
			log = log.With("because", st.AbortReason)
		}
	}
	switch {
	case v.target != nil && v.target.Err() != nil:
		log.Error("shard moved without its data and remains closed", "error", v.target.Err())
	case verdict == migrate.Committed || verdict == migrate.SwitchedOver:
		log.Info("shard move complete")
	default:
		log.Warn("shard move did not complete")
	}
	v.cancelProposal()
	v.source, v.target = nil, nil
	v.status.Store(nil)
}

// handleReconnect notifies the state machine if node n, which has reconnected, is the other side of the move.
func (v *mover) handleReconnect(n topology.MemberNumber) {
	switch {
	case v.source != nil && n == v.initial.MoveTarget:
		v.execute(v.source.Reconnected(v.now()))
	case v.target != nil && n == v.initial.Primary:
		v.execute(v.target.Reconnected())
	}
}

func (v *mover) handleFrame(a *receivedFrame) {
	switch {
	case v.source != nil && a.from == v.initial.MoveTarget:
		if a.frame.Kind == migrate.FrameAck {
			v.readCommandCount(a.frame.Body)
		}
		v.execute(v.source.Frame(&a.frame, v.now()))
	case v.target != nil && a.from == v.initial.Primary:
		v.execute(v.target.Frame(&a.frame))
	}
}

func (v *mover) handleResult(r *shardResult) {
	if r.imported && r.complete && r.err == nil && !r.durable && v.o.Disk.Durable() {
		v.syncImport(*r)
		return
	}
	switch s, t := v.source, v.target; {
	case r.imported && t != nil && r.move == t.Move():
		v.execute(t.Imported(r.complete, r.err))
	case !r.imported && s != nil && r.move == s.Move():
		v.execute(s.Chunk(r.chunk, r.done, r.err, r.progress, v.now()))
	}
}

// syncImport syncs a completed import to disk and then queues its result again. The source drops its data once the move
// commits, so without the sync a power loss could lose the whole shard instead of only the latest writes.
func (v *mover) syncImport(r shardResult) {
	r.durable = true
	v.wg.Go(func() {
		if err := v.o.Disk.Sync(); err != nil {
			r.err = err
		}
		v.in.addResult(r)
	})
}

// updateStatus publishes the move's progress for Manager.Moves.
func (v *mover) updateStatus() {
	s := v.source
	if s == nil {
		return
	}
	st := s.Status()
	v.status.Store(&Progress{
		ID: st.Move, Shard: st.Shard, From: v.initial.Primary, To: st.To, Phase: st.Phase,
		Started: v.startedAt.UnixMilli(), Bytes: st.Bytes,
		KeysSent: int64(st.Keys), KeysLeft: int64(st.Remaining),
	})
}
