package session

import (
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

const (
	// maxCoordinated is the number of calls that an event loop coordinates before sessions that already have commands
	// in flight must wait. The limit keeps the state of all calls within the CPU cache.
	maxCoordinated = 128
	// maxCoordinatedPlans is the corresponding limit for calls that have a plan (see saga.Env.HasPlan). It can be
	// higher because most such calls wait in batches and only a few are active at once. The higher limit admits whole
	// pipelines, so the replies to each pipeline are sent in a single write.
	maxCoordinatedPlans = 1024
)

// tooManyCalls reports whether the event loop is coordinating so many calls that a session with commands in flight must
// wait before starting this one.
func (w *worker) tooManyCalls(info *command.Info) bool {
	return w.coordinating >= maxCoordinated && (w.coordinating >= maxCoordinatedPlans || !w.srv.Env.HasPlan(info))
}

// wakeupTimer ensures that an event loop runs another iteration within coordinator.MaxBatchDelayMillis, even if it is
// otherwise idle.
type wakeupTimer struct {
	conn  *eventloop.Conn // any connection of the loop, even a closed one
	armed bool
}

func (t *wakeupTimer) arm() {
	if conn := t.conn; !t.armed {
		t.armed = true
		time.AfterFunc(coordinator.MaxBatchDelayMillis*time.Millisecond, func() {
			conn.PostLoop(func() { t.armed = false })
		})
	}
}

// runOnLoop runs a call whose keys are on several nodes as a saga that the session's own event loop coordinates. It
// returns false if the call could occupy the loop for too long or could block its client.
func (f *inflight) runOnLoop(call *saga.Call) bool {
	w := f.s.w
	if w.loop == nil || call.Cmd.Flags&command.Blocking != 0 || !w.srv.Env.LoopSafe(call) {
		return false
	}
	ticket := f.begin(call.Cmd)
	w.coordinating++
	switch {
	case f.isClusterDBSize(call.Cmd):
		f.keyspaceReads++
		f.queueDBSize(call, ticket)
		return true
	case f.isKeyspaceRead(call.Cmd, call.Args):
		f.keyspaceReads++
	case call.Cmd.Route == command.RouteSaga && len(call.Queue) == 0 && !w.srv.Env.IsDynamic(call):
		f.sagas++
		for _, k := range w.keysOf(call.Cmd, call.Args) {
			f.keys.add(call.Args[k.Pos])
		}
	default:
		f.anyKey = true
	}
	if f.delegate(call, ticket) {
		return true
	}
	f.coordinate(call, ticket)
	return true
}

// coordinate adds the call to a batch, or starts it as a separate saga.
func (f *inflight) coordinate(call *saga.Call, ticket uint64) {
	w := f.s.w
	if w.batcher == nil {
		w.batcher = w.srv.Sagas.NewBatcher()
	}
	w.wakeup.conn = f.s.Conn
	f.s.Replies.find(ticket).flushInvalidations = w.batchInvalidations(call)
	if w.batcher.Add((*driver)(f), ticket, call) {
		return
	}
	if f.post == nil {
		f.post = f.s.poster.postAlways
	}
	f.s.Server.Sagas.Drive((*driver)(f), ticket, call, f.post)
}

// canChain reports whether the call can be chained after the client's previous call, which uses the same keys. See
// coordinator.Batcher.
func (f *inflight) canChain(call *saga.Call) bool {
	w := f.s.w
	return w.batcher != nil && w.batcher.CanAddOrdered((*driver)(f), call)
}

// chain starts the call after the client's previous call if canChain allows it, and reports whether it did.
func (f *inflight) chain(call *saga.Call) bool {
	if f.s.Replies.len() == 0 || !f.canChain(call) {
		return false
	}
	ticket := f.begin(call.Cmd)
	f.s.w.coordinating++
	f.sagas++
	f.s.w.batcher.AddOrdered((*driver)(f), ticket, call)
	return true
}

// driver connects the sagas that a session's event loop coordinates to the other nodes and to the client.
type driver inflight

// SendRequest implements coordinator.Driver.
func (d *driver) SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	return d.s.w.loop.SendSagaRequest(to, req)
}

// Post implements coordinator.Driver.
func (d *driver) Post(f func()) { d.s.Conn.PostLoop(f) }

// Done implements coordinator.Driver.
func (d *driver) Done(ticket uint64, out []byte) {
	d.s.w.coordinating--
	d.s.Conn.AwaitCommit()
	if f := (*inflight)(d); f.admitSagaReply(len(out)) {
		f.complete(ticket, out)
	}
}

// IsLoop implements coordinator.Driver.
func (d *driver) IsLoop(loop any) bool { l, ok := loop.(*peer.Loop); return ok && l == d.s.w.loop }
