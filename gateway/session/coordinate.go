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
	// maxDriving is how many calls a loop may coordinate before sessions that have commands in flight wait with the
	// next one: the state of all calls should fit into the processor's cache.
	maxCoordinated = 128
	// maxPlanned is that for calls with plans. Few of them are under way, as the others wait in their groups. So whole
	// pipelines are taken in, and each is answered by one write.
	maxCoordinatedPlans = 1024
)

// crowded tells whether the loop coordinates so many calls that a session with commands in flight waits with this one.
func (w *worker) tooManyCalls(info *command.Info) bool {
	return w.coordinating >= maxCoordinated && (w.coordinating >= maxCoordinatedPlans || !w.srv.Env.HasPlan(info))
}

// alarm gives a loop a turn within coordinator.GroupPatience, also if nothing else happens.
type wakeupTimer struct {
	conn  *eventloop.Conn // any of the loop's, also one that has ended
	armed bool
}

func (a *wakeupTimer) arm() {
	if conn := a.conn; !a.armed {
		a.armed = true
		time.AfterFunc(coordinator.MaxBatchDelayMillis*time.Millisecond, func() { conn.PostLoop(func() { a.armed = false }) })
	}
}

// drive runs a call whose keys are on several nodes as a saga that the session's own loop coordinates. It is false
// if the call would keep the loop too long, or may block its client.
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

// coordinate makes the call a part of a group, or a saga by itself.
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

// follows tells whether the call can run behind the client's last one, which uses the same keys: see coordinator.Grouper.
func (f *inflight) canChain(call *saga.Call) bool {
	w := f.s.w
	return w.batcher != nil && w.batcher.CanAddOrdered((*driver)(f), call)
}

// follow makes a call that follows run.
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

// driver connects the sagas that a session's loop coordinates to other nodes and to the client.
type driver inflight

// Order implements coordinator.Driver.
func (d *driver) SendRequest(to topology.MemberNumber, o *engine.SagaRequest) bool {
	return d.s.w.loop.SendSagaRequest(to, o)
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

// On implements coordinator.Driver.
func (d *driver) IsLoop(loop any) bool { l, ok := loop.(*peer.Loop); return ok && l == d.s.w.loop }
