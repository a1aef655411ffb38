package router

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/wire"
)

// delegate sends a whole call to the remote node that holds all of its keys or, for SCAN, the keys at its cursor. It
// reports whether the call was sent. It does not send internal commands, and sends nothing while the nodes run
// different versions. See peer.Loop.Call.
func (rt *Router) delegate(call *saga.Call, ticket uint64) bool {
	if call.Cmd.Flags&command.Internal != 0 || rt.topo.MixedVersions || !rt.client.MayDelegate() {
		return false
	}
	l, conn := rt.loop, rt.conn
	primary, keySlot := l.soleRemotePrimary(call, rt.topo.Slots)
	if primary == 0 {
		return false
	}
	l.remote = wire.Request{
		Cmd: call.Cmd, DB: call.DB, Proto: conn.W.Proto, Slot: keySlot, Args: call.Args,
		Epoch: rt.topo.Assignments[rt.topo.Shard(keySlot)].Epoch, Client: call.Client, Seed: call.Seed,
	}
	if call.User != nil {
		l.remote.User = []byte(call.User.Name)
	}
	pending := rt.replies.Find(ticket)
	rt.setFlowControl(&l.remote, pending)
	sent := l.peers.Call(primary, &l.remote, conn, (*delegatedCall)(rt), ticket)
	l.remote.Args = nil // the arguments belong to the connection's input buffer
	if sent {
		rt.markSent(pending)
	}
	return sent
}

// resendCall resends a deferred call, or coordinates it locally if its keys are no longer all on one remote node.
func (rt *Router) resendCall(r *retry) {
	call := &saga.Call{Cmd: r.cmd, Args: r.args, DB: r.db}
	rt.client.PrepareCall(call, &reply.Writer{Proto: rt.conn.W.Proto})
	if rt.loop.coordinating++; !rt.delegate(call, r.ticket) {
		rt.coordinate(call, r.ticket)
	}
}

// soleRemotePrimary checks whether all of a call's keys have the same remote primary. If so, it returns that node and
// one key's slot. Otherwise it returns node 0. For SCAN, it considers the keys that the call is likely to read.
func (l *Loop) soleRemotePrimary(
	call *saga.Call, slots *topology.Slots,
) (primary topology.MemberNumber, keySlot uint16) {
	env := l.env
	if keySlot, ok := env.StartSlot(call); ok {
		return env.Shards.Get(slots.Shard(keySlot)).RemotePrimary(), keySlot
	}
	if call.Cmd.Route != command.RouteSaga {
		return 0, 0
	}
	for _, k := range l.KeysOf(call.Cmd, call.Args) {
		keySlot = slot.Of(call.Args[k.Pos])
		switch node := env.Shards.Get(slots.Shard(keySlot)).RemotePrimary(); {
		case node == 0 || primary != 0 && node != primary:
			return 0, 0
		default:
			primary = node
		}
	}
	return primary, keySlot
}

// delegatedCall receives the outcome of a call that was delegated to another node.
type delegatedCall Router

// Replied implements peer.ReplyHandler.
func (d *delegatedCall) Replied(ticket uint64, out []byte) {
	d.poster.RunGuarded(func() {
		d.loop.coordinating--
		(*Router)(d).complete(ticket, out)
	})
}

// Refused implements peer.ReplyHandler. It falls back to coordinating the call on this node.
func (d *delegatedCall) Refused(ticket uint64, request []byte) {
	rt := (*Router)(d)
	rt.poster.RunGuarded(func() {
		var r wire.Request
		if rt.replies.Find(ticket) == nil || rt.poster.Closed() ||
			wire.ParseCall(request, rt.env.Table, &r) != nil {
			rt.loop.coordinating--
			rt.fail(ticket, errNodeUnreachable)
			return
		}
		pending := rt.replies.Find(ticket)
		rt.markReturned(pending)
		call := &saga.Call{Cmd: r.Cmd, Args: argbuf.Clone(r.Args), DB: r.DB, Limits: pending.Limits}
		rt.client.PrepareCall(call, &reply.Writer{Proto: rt.conn.W.Proto})
		call.Seed = r.Seed
		rt.coordinate(call, ticket)
	})
}

// Unknown implements peer.ReplyHandler. A call that cannot write may be run once more, coordinated by this node; see
// startProbation.
func (d *delegatedCall) Unknown(ticket uint64, request []byte, fence *peer.Fence) {
	if pending := d.replies.Find(ticket); len(request) > 0 && pending != nil && pending.Cmd.CannotWrite() &&
		startProbation(pending) {
		d.Refused(ticket, request)
		return
	}
	d.loop.coordinating--
	(*forwardedCommand)(d).Unknown(ticket, nil, fence)
}
