package gateway

import (
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/migrate"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard"
)

// moveTick is how often the engine of a move is told the time.
const moveTick = migrate.PollInterval * time.Millisecond

// mover drives one shard's moves from or to this node, one after the other. Its goroutine feeds their engines with
// events and carries out their actions. The shard gets the orders of all moves in their order.
type mover struct {
	*movers
	shard  int
	handle *shard.Handle
	in     inbox
	status atomic.Pointer[session.MoveStatus] // of a source, nil: there is none

	// Of the goroutine.
	source   *migrate.Source // at most one of source and target is not nil
	target   *migrate.Target
	begun    directory.Assignment // where the shard was when the move began
	since    time.Time
	sealed   atomic.Int64  // when the shard was sealed, nanoseconds since began; 0: it was not
	proposed time.Duration // when the catalog was first asked to commit, since began; 0: it was not
	proposal *proposal
	pace     pace
}

func newMover(m *movers, shard int) *mover {
	v := &mover{movers: m, shard: shard, handle: m.g.Node.Env.Shards[shard]}
	v.in.wake = make(chan struct{}, 1)
	return v
}

// run runs until the shard does not move any more.
func (v *mover) run() {
	ticker := time.NewTicker(moveTick)
	defer ticker.Stop()
	for !v.retire(v) {
		select {
		case <-v.ctx.Done():
			return
		case <-v.in.wake:
		case <-ticker.C:
		}
		v.step(v.in.take())
	}
}

// step feeds events to the engines. It survives a panic in one, which would end the node with all its data.
func (v *mover) step(l events) {
	defer func() {
		if p := recover(); p != nil {
			v.g.Server.Recovered(p)
		}
	}()
	if l.assigned != nil {
		v.learn(*l.assigned)
	}
	for _, n := range l.links {
		v.relink(n)
	}
	for i := range l.frames {
		v.frame(&l.frames[i])
	}
	for i := range l.results {
		v.result(&l.results[i])
	}
	if s := v.source; s != nil {
		if v.g.peers.Suspected(v.begun.MoveTarget) {
			v.carry(s.Suspected(v.now()))
		}
		v.carry(s.Tick(v.now(), int(v.handle.Engine.ExportPendingBytes.Load())))
		v.rest()
		v.export()
		v.report()
	}
}

// learn follows a newer directory. It may end a move and begin the next one.
func (v *mover) learn(k known) {
	if s := v.source; s != nil {
		if v.carry(s.Assigned(k.Assignment, v.now())); s.Done() {
			v.ended(k.Assignment)
		}
	}
	if t := v.target; t != nil {
		if v.carry(t.Assigned(k.Assignment)); t.Done() {
			v.ended(k.Assignment)
		}
	}
	if k.MoveTarget == 0 || v.source != nil || v.target != nil {
		return
	}
	switch k.self {
	case k.Primary:
		v.begin(k.Assignment)
		if p := v.g.storage.replication; p != nil && p.Exchange(v.ctx, v.shard, k.MoveTarget) {
			return // the newer directory is known already
		}
		v.source = migrate.NewSource(v.shard, k.Assignment, v.now())
		v.carry(v.source.Begin(v.now()))
	case k.MoveTarget:
		v.begin(k.Assignment)
		v.target = migrate.NewTarget(v.shard, k.Assignment)
		v.carry(v.target.Begin())
	}
}

func (v *mover) begin(p directory.Assignment) {
	v.begun, v.since = p, time.Now()
	v.sealed.Store(0)
	v.proposed, v.pace = 0, pace{}
	v.commands() // those of before do not count
	v.g.log.Info("a shard begins to move", "shard", v.shard, "move", p.MoveID, "from", p.Primary, "to", p.MoveTarget)
}

// ended logs the end of a move, and forgets it.
func (v *mover) ended(now directory.Assignment) {
	verdict := migrate.OutcomeOf(v.begun, now)
	log := v.g.log.With("shard", v.shard, "move", v.begun.MoveID, "from", v.begun.Primary, "to", v.begun.MoveTarget,
		"end", verdict.String(), "took", time.Since(v.since))
	if s := v.source; s != nil {
		st := s.Status()
		log = log.With("keys", st.Keys, "bytes", st.Bytes)
		if at := v.sealed.Load(); at != 0 {
			log = log.With("sealed", time.Since(v.began)-time.Duration(at))
		}
		if v.proposed != 0 {
			log = log.With("deciding", time.Since(v.began)-v.proposed)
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
	v.withdraw()
	v.source, v.target = nil, nil
	v.status.Store(nil)
}

// relink tells an engine that there is a stream to a peer again.
func (v *mover) relink(n directory.MemberNumber) {
	switch {
	case v.source != nil && n == v.begun.MoveTarget:
		v.carry(v.source.Reconnected(v.now()))
	case v.target != nil && n == v.begun.Primary:
		v.carry(v.target.Reconnected())
	}
}

func (v *mover) frame(a *arrived) {
	switch {
	case v.source != nil && a.from == v.begun.MoveTarget:
		if a.frame.Kind == migrate.FrameAck {
			v.hearCommands(a.frame.Body)
		}
		v.carry(v.source.Frame(&a.frame, v.now()))
	case v.target != nil && a.from == v.begun.Primary:
		v.carry(v.target.Frame(&a.frame))
	}
}

func (v *mover) result(r *result) {
	if r.imported && r.complete && r.err == nil && !r.durable && v.g.storage.store != nil {
		v.keep(*r)
		return
	}
	switch s, t := v.source, v.target; {
	case r.imported && t != nil && r.move == t.Move():
		v.carry(t.Imported(r.complete, r.err))
	case !r.imported && s != nil && r.move == s.Move():
		v.carry(s.Chunk(r.chunk, r.done, r.err, r.progress, v.now()))
	}
}

// keep makes a complete import durable, and then settles its result. The source drops its data once the move is
// committed, so a loss of power must not take more than the last writes, as it may elsewhere.
func (v *mover) keep(r result) {
	r.durable = true
	v.done.Go(func() {
		if err := v.g.storage.sync(); err != nil {
			r.err = err
		}
		v.in.settle(r)
	})
}

// report updates the status.
func (v *mover) report() {
	s := v.source
	if s == nil {
		return
	}
	st := s.Status()
	v.status.Store(&session.MoveStatus{
		ID: st.Move, Shard: st.Shard, From: v.begun.Primary, To: st.To, Phase: st.Phase, Started: v.since.UnixMilli(),
		Bytes: st.Bytes, KeysSent: int64(st.Keys), KeysLeft: int64(st.Remaining), BytesLeft: session.Unknown,
	})
}
