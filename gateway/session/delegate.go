package session

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/wire"
)

// delegate sends a whole call to the remote node that holds all of its keys or, for SCAN, the keys at its cursor. It
// reports whether the call was sent. See peer.Loop.Call.
func (f *inflight) delegate(call *saga.Call, ticket uint64) bool {
	if call.Cmd.Flags&command.Internal != 0 || f.topo.MixedVersions {
		return false
	}
	// The remote node cannot enforce this session's restrictions on a script.
	if f.s.writesForbidden() || f.s.upstreamDown() || f.s.input.settings.FullShards != nil {
		return false
	}
	w, conn := f.s.w, f.s.Conn
	primary, keySlot := w.soleRemotePrimary(call)
	if primary == 0 {
		return false
	}
	w.remote = wire.Request{
		Cmd: call.Cmd, DB: call.DB, Proto: conn.W.Proto, Slot: keySlot, Args: call.Args,
		Epoch: f.topo.Assignments[w.srv.Env.Slots.Shard(keySlot)].Epoch, Client: call.Client,
	}
	if call.User != nil {
		w.remote.User = []byte(call.User.Name)
	}
	pending := f.s.Replies.find(ticket)
	f.setFlowControl(&w.remote, pending)
	sent := w.loop.Call(primary, &w.remote, conn, (*delegatedCall)(f), ticket)
	w.remote.Args = nil // the arguments belong to the connection's input buffer
	if sent {
		f.markSent(pending)
	}
	return sent
}

// resendCall resends a deferred call, or coordinates it locally if its keys are no longer all on one remote node.
func (f *inflight) resendCall(r *retry) {
	s := f.s
	call := &saga.Call{Cmd: r.cmd, Args: r.args, DB: r.db}
	s.router.prepareCall(call, &reply.Writer{Proto: s.Conn.W.Proto})
	if s.w.coordinating++; !f.delegate(call, r.ticket) {
		f.coordinate(call, r.ticket)
	}
}

// soleRemotePrimary returns the remote node that is the primary for all keys of a call, and the slot of one of those
// keys. It returns node 0 if there is no such node. For SCAN, it considers the keys that the call is likely to read.
func (w *worker) soleRemotePrimary(call *saga.Call) (primary topology.MemberNumber, keySlot uint16) {
	env := w.srv.Env
	if keySlot, ok := env.StartSlot(call); ok {
		return env.Shards[env.Slots.Shard(keySlot)].RemotePrimary(), keySlot
	}
	if call.Cmd.Route != command.RouteSaga {
		return 0, 0
	}
	for _, k := range w.keysOf(call.Cmd, call.Args) {
		keySlot = slot.Of(call.Args[k.Pos])
		switch node := env.Shards[env.Slots.Shard(keySlot)].RemotePrimary(); {
		case node == 0 || primary != 0 && node != primary:
			return 0, 0
		default:
			primary = node
		}
	}
	return primary, keySlot
}

// keysOf returns the positions of a command's keys. The result is valid until the event loop's next call to keysOf.
func (w *worker) keysOf(info *command.Info, args [][]byte) []command.KeyPos {
	keys, err := command.Keys(info, args, w.keys[:0])
	if err != nil {
		return nil // the keys cannot be determined, so the command will fail with an error
	}
	w.keys = keys
	return keys
}

// delegatedCall receives the outcome of a call that was delegated to another node.
type delegatedCall inflight

// Replied implements peer.ReplyHandler.
func (d *delegatedCall) Replied(ticket uint64, out []byte) {
	d.s.poster.runGuarded(func() {
		d.s.w.coordinating--
		(*inflight)(d).complete(ticket, out)
	})
}

// Refused implements peer.ReplyHandler. It falls back to coordinating the call on this node.
func (d *delegatedCall) Refused(ticket uint64, request []byte) {
	s, f := d.s, (*inflight)(d)
	s.poster.runGuarded(func() {
		var r wire.Request
		if s.Replies.find(ticket) == nil || s.poster.closed.Load() ||
			wire.ParseCall(request, s.Server.Table, &r) != nil {
			s.w.coordinating--
			f.fail(ticket, errNodeUnreachable)
			return
		}
		pending := s.Replies.find(ticket)
		f.markReturned(pending)
		call := &saga.Call{Cmd: r.Cmd, Args: argbuf.Clone(r.Args), DB: r.DB, Allowance: pending.allowance}
		s.router.prepareCall(call, &reply.Writer{Proto: s.Conn.W.Proto})
		f.coordinate(call, ticket)
	})
}

// Unknown implements peer.ReplyHandler.
func (d *delegatedCall) Unknown(ticket uint64, request []byte) {
	if pending := d.s.Replies.find(ticket); len(request) > 0 && pending != nil && pending.info.CannotWrite() &&
		pending.startProbation() {
		d.Refused(ticket, request)
		return
	}
	d.s.w.coordinating--
	(*inflight)(d).Unknown(ticket, nil)
}
