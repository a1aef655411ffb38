package peer

import (
	"cmp"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// BlockedHandler is the ReplyHandler of a call that may wait on its owner; see wire.Request.Waiter.
type BlockedHandler interface {
	// Blocked means that the owner has stopped waiting on the client's behalf. b owns its memory.
	Blocked(ticket uint64, b *wire.Blocked)
}

// ReportBlocked responds that the client's node must continue the call's wait. It fills in b.Request, in which args
// replaces the call's arguments.
func (d *DelegatedCall) ReportBlocked(b *wire.Blocked, args [][]byte) {
	if d.response == 0 {
		b.Request = d.request()
		b.Request.Args = args
		d.out.Buf = wire.AppendBlocked(nil, b)
		d.respond(kindBlocked)
	}
}

func (c *outboundConn) handleBlocked(f *frame) error {
	b, err := wire.ParseBlocked(slices.Clone(f.content), c.net.Table)
	if err != nil {
		return err
	}
	q, ok := c.pending.remove(f.id)
	if !ok {
		return errFrame
	}
	wrapper, wrapped := q.handler.(crossLoopHandler)
	switch handler, mayBlock := cmp.Or(wrapper.handler, q.handler).(BlockedHandler); {
	case !mayBlock:
		q.handler.Unknown(q.ticket, nil, c.fence)
		return errFrame
	case wrapped:
		wrapper.post(func() { handler.Blocked(q.ticket, b) })
	default:
		handler.Blocked(q.ticket, b)
	}
	return nil
}

// InterruptWait asks a node to respond to the call with the given waiter without waiting for data any longer. The
// request follows the loop's earlier calls. If it is lost, the wait only ends later.
func (l *Loop) InterruptWait(to topology.MemberNumber, waiter engine.SagaID) {
	if c := l.connTo(to); c != nil {
		c.post(kindInterrupt, uint64(waiter), nil)
	}
}

func (c *inboundConn) handleInterrupt(f *frame) {
	if d := c.calls.waiters[engine.SagaID(f.id)]; d != nil {
		d.onInterrupt()
	}
}

// InterruptWaits interrupts all calls of other nodes that are waiting for data on this node. It does not block.
func (n *Network) InterruptWaits() {
	for _, value := range n.inbound.Range {
		c := value.(*inboundConn)
		c.conn.PostLoop(func() {
			for _, id := range slices.Sorted(maps.Keys(c.calls.waiters)) {
				c.calls.waiters[id].onInterrupt()
			}
		})
	}
}
