package router

import (
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/batch"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

const (
	// maxCoordinated is the number of calls that an event loop coordinates before clients that already have commands
	// in flight must wait. The limit keeps the state of all calls within the CPU cache.
	maxCoordinated = 128
	// maxCoordinatedPlans is the corresponding limit for calls that have a plan (see saga.Env.HasPlan). It can be
	// higher because most such calls wait in batches and only a few are active at once. The higher limit admits whole
	// pipelines, so the replies to each pipeline are sent in a single write.
	maxCoordinatedPlans = 1024
)

// tooManyCalls reports whether the event loop is coordinating so many calls that a client with commands in flight must
// wait before starting this one.
func (l *Loop) tooManyCalls(info *command.Info) bool {
	return l.coordinating >= maxCoordinated && (l.coordinating >= maxCoordinatedPlans || !l.env.HasPlan(info))
}

// wakeupTimer ensures that an event loop runs another iteration within batch.MaxDelayMillis, even if it is
// otherwise idle.
type wakeupTimer struct {
	conn  *eventloop.Conn // any connection of the loop, even a closed one
	armed bool
}

func (t *wakeupTimer) arm() {
	if conn := t.conn; !t.armed {
		t.armed = true
		time.AfterFunc(batch.MaxDelayMillis*time.Millisecond, func() {
			conn.PostLoop(func() { t.armed = false })
		})
	}
}

// runOnLoop starts a call that could not run inline. Unless dbSizer or a single remote node can serve the call, it
// becomes a saga that the client's own event loop coordinates. runOnLoop returns false if the node never has peers, or
// if the call could occupy the loop for too long or block its client.
func (rt *Router) runOnLoop(call *saga.Call) bool {
	l := rt.loop
	if l.peers == nil || call.Cmd.Flags&command.Blocking != 0 || !l.env.LoopSafe(call) {
		return false
	}
	ticket := rt.begin(call.Cmd)
	l.coordinating++
	switch {
	case rt.isClusterDBSize(call.Cmd):
		rt.keyspaceReads++
		rt.queueDBSize(call, ticket)
		return true
	case rt.isKeyspaceRead(call.Cmd, call.Args):
		rt.keyspaceReads++
	case call.Cmd.Route == command.RouteSaga && len(call.Queue) == 0 && !l.env.IsDynamic(call):
		rt.sagas++
		for _, k := range l.KeysOf(call.Cmd, call.Args) {
			rt.keys.add(call.Args[k.Pos])
		}
	default:
		rt.anyKey = true
	}
	if rt.delegate(call, ticket) {
		return true
	}
	rt.coordinate(call, ticket)
	return true
}

// coordinate adds the call to a batch, or starts it as a separate saga.
func (rt *Router) coordinate(call *saga.Call, ticket uint64) {
	l := rt.loop
	if l.batcher == nil {
		l.batcher = l.node.Sagas.NewBatcher()
	}
	l.wakeup.conn = rt.conn
	rt.replies.Find(ticket).FlushInvalidations = l.batchInvalidations(call)
	if l.batcher.Add((*driver)(rt), ticket, call) {
		return
	}
	if rt.post == nil {
		rt.post = rt.poster.PostAlways
	}
	rt.node.Sagas.Drive((*driver)(rt), ticket, call, rt.post)
}

// canChain reports whether the call can be chained after the client's previous call, which uses the same keys. See
// batch.Batcher.CanAddOrdered.
func (rt *Router) canChain(call *saga.Call) bool {
	l := rt.loop
	return l.batcher != nil && l.batcher.CanAddOrdered((*driver)(rt), call)
}

// chain starts the call after the client's previous call if canChain allows it, and reports whether it did.
func (rt *Router) chain(call *saga.Call) bool {
	if rt.replies.Len() == 0 || !rt.canChain(call) {
		return false
	}
	ticket := rt.begin(call.Cmd)
	rt.loop.coordinating++
	rt.sagas++
	rt.loop.batcher.AddOrdered((*driver)(rt), ticket, call)
	return true
}

// driver connects the sagas that a client's event loop coordinates to the other nodes and to the client.
type driver Router

// SendRequest implements coordinator.Driver.
func (d *driver) SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	return d.loop.peers.SendSagaRequest(to, req)
}

// SendMessage implements coordinator.Driver.
func (d *driver) SendMessage(to topology.MemberNumber, m *txn.Message) bool {
	return d.loop.peers.SendTxnMessage(to, m)
}

// Post implements coordinator.Driver.
func (d *driver) Post(f func()) { d.conn.PostLoop(f) }

// Done implements coordinator.Driver.
func (d *driver) Done(ticket uint64, out []byte) {
	d.loop.coordinating--
	d.conn.AwaitCommit()
	if rt := (*Router)(d); rt.admitSagaReply(len(out)) {
		rt.complete(ticket, out)
	}
}

// IsLoop implements coordinator.Driver.
func (d *driver) IsLoop(loop any) bool { l, ok := loop.(*peer.Loop); return ok && l == d.loop.peers }
