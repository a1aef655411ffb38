package server

import (
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/migrate"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard"
)

// moveTick is how often the engine of a move is told the time.
const moveTick = migrate.PollInterval * time.Millisecond

// mover drives one shard's moves from or to this node, one after the other. Its goroutine feeds their engines with
// events and carries out their actions. The shard gets the orders of all moves in their order.
type mover struct {
	*moveManager
	shard  int
	handle *shard.Handle
	in     inbox
	status atomic.Pointer[session.MoveStatus] // of a source, nil: there is none

	// Of the goroutine.
	source     *migrate.Source // at most one of source and target is not nil
	target     *migrate.Target
	initial    topology.Assignment // where the shard was when the move began
	startedAt  time.Time
	sealedAt   atomic.Int64  // when the shard was sealed, nanoseconds since began; 0: it was not
	proposedAt time.Duration // when the catalog was first asked to commit, since began; 0: it was not
	proposal   *proposal
	pacer      movePacer
}

func newMover(m *moveManager, shard int) *mover {
	v := &mover{moveManager: m, shard: shard, handle: m.g.Node.Env.Shards[shard]}
	v.in.wake = make(chan struct{}, 1)
	return v
}

// run runs until the shard does not move any more.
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

// step feeds events to the engines. It survives a panic in one, which would end the node with all its data.
func (v *mover) step(ev events) {
	defer func() {
		if p := recover(); p != nil {
			v.g.Server.RecordPanic(p)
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
		if v.g.peers.Suspected(v.initial.MoveTarget) {
			v.execute(s.Suspected(v.now()))
		}
		v.execute(s.Tick(v.now(), int(v.handle.Engine.ExportPendingBytes.Load())))
		v.pauseIfAcked()
		v.exportChunk()
		v.updateStatus()
	}
}

// learn follows a newer directory. It may end a move and begin the next one.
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
		if p := v.g.storage.replication; p != nil && p.SwapRoles(v.ctx, v.shard, k.MoveTarget) {
			return // the newer directory is known already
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
	v.proposedAt, v.pacer = 0, movePacer{}
	v.commandDelta() // those of before do not count
	v.g.log.Info("a shard begins to move", "shard", v.shard, "move", p.MoveID, "from", p.Primary, "to", p.MoveTarget)
}

// ended logs the end of a move, and forgets it.
func (v *mover) finish(current topology.Assignment) {
	verdict := migrate.OutcomeOf(v.initial, current)
	log := v.g.log.With("shard", v.shard, "move", v.initial.MoveID, "from", v.initial.Primary, "to", v.initial.MoveTarget,
		"end", verdict.String(), "took", time.Since(v.startedAt))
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
		log.Error("a shard has moved without its data, and stays closed", "error", v.target.Err())
	case verdict == migrate.Committed || verdict == migrate.SwitchedOver:
		log.Info("a shard has moved")
	default:
		log.Warn("a shard has not moved")
	}
	v.cancelProposal()
	v.source, v.target = nil, nil
	v.status.Store(nil)
}

// relink tells an engine that there is a stream to a peer again.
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
	if r.imported && r.complete && r.err == nil && !r.durable && v.g.storage.store != nil {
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

// keep makes a complete import durable, and then settles its result. The source drops its data once the move is
// committed, so a loss of power must not take more than the last writes, as it may elsewhere.
func (v *mover) syncImport(r shardResult) {
	r.durable = true
	v.wg.Go(func() {
		if err := v.g.storage.sync(); err != nil {
			r.err = err
		}
		v.in.addResult(r)
	})
}

// report updates the status.
func (v *mover) updateStatus() {
	s := v.source
	if s == nil {
		return
	}
	st := s.Status()
	v.status.Store(&session.MoveStatus{
		ID: st.Move, Shard: st.Shard, From: v.initial.Primary, To: st.To, Phase: st.Phase, Started: v.startedAt.UnixMilli(),
		Bytes: st.Bytes, KeysSent: int64(st.Keys), KeysLeft: int64(st.Remaining), BytesLeft: session.Unknown,
	})
}
