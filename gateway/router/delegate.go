package router

import (
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/wire"
)

// accessOfCall describes a call. Its keys are valid until the loop describes another command.
func (rt *Router) accessOfCall(topo *topology.Topology, call *saga.Call) access {
	l, env := rt.loop, rt.env
	a := access{keys: l.accessKeys[:0], call: true}
	include := func(cmd *command.Info, args [][]byte) {
		for _, k := range l.KeysOf(cmd, args) {
			if cmd.Route != command.RouteLocal { // Any node can publish to a shard channel.
				a.keys = append(a.keys, args[k.Pos])
			}
		}
		if a.effects&saga.Unbounded == 0 {
			a.effects |= env.EffectsOf(cmd, args)
		}
	}
	alone := rt.replies.Len() == 0 && !rt.client.HasMoreInput()
	if alone {
		a.effects = saga.Unbounded // Nothing precedes or follows the call, so there is no need to compile a script.
	}
	for _, q := range call.Queue {
		include(q.Cmd, q.Args)
	}
	a.blocks = env.MayBlock(call.Cmd, call.Args)
	if len(call.Queue) == 0 && !rt.isKeyspaceRead(call.Cmd, call.Args) {
		include(call.Cmd, call.Args)
	}
	for _, w := range call.Watches {
		a.keys = append(a.keys, w.Key)
	}
	if call.FirstKey != nil {
		a.keys = append(a.keys, call.FirstKey)
	}
	l.accessKeys = a.keys
	if start, ok := env.StartSlot(call); ok { // SCAN is likely to read only the keys at its cursor.
		a.slot, a.path = start, pathTo(topo, start)
	}
	if topo.Hub != 0 && env.ReadsSnapshot(call.Cmd) { // The hub needs no other node for it.
		a.path = pathTo(topo, a.slot)
	}
	for i := 0; i < len(a.keys) && a.path != unordered; i++ {
		a.slot = slot.In(topo.Slots, a.keys[i])
		to := pathTo(topo, a.slot)
		a.path, a.remote = a.path.join(to), a.remote || to != unordered
	}
	// A call on a hot key goes to the owner of that key, which batches the calls of all nodes. Pipelined calls stay
	// here, because they can share one batch, whereas the owner would run them one at a time.
	if alone && (a.path == unordered || call.FirstKey != nil) {
		if key, isHot := l.batcher.HotKey(call); isHot {
			a.slot = slot.In(topo.Slots, key)
			a.path = pathTo(topo, a.slot)
		}
	}
	if a.path == noPath || !rt.mayDelegate(topo, call) {
		a.path = unordered
	}
	return a
}

// mayDelegate reports whether a call may be sent whole to the node that has its keys. That excludes internal commands
// other than EXEC and WATCH, and commands that some node lacks during an upgrade.
func (rt *Router) mayDelegate(topo *topology.Topology, call *saga.Call) bool {
	switch {
	case topo.MixedVersions && hasNewCommand(topo, call), !rt.client.MayDelegate(call):
		return false
	case len(call.Queue)+len(call.Watches) > 0:
		return wire.CanSendQueue(call.Queue)
	case call.Cmd.Name == saga.WatchName:
		return true
	}
	return call.Cmd.Flags&command.Internal == 0 &&
		(call.Cmd.Route == command.RouteSaga || rt.isKeyspaceRead(call.Cmd, call.Args))
}

func hasNewCommand(topo *topology.Topology, call *saga.Call) bool {
	return topo.AnyLacksCommand(call.Cmd.Number) ||
		slices.ContainsFunc(call.Queue, func(q saga.Queued) bool { return topo.AnyLacksCommand(q.Cmd.Number) })
}

// awaitsMessages reports whether a call must not be delegated yet, because it may publish messages that would overtake
// the client's earlier ones.
func (rt *Router) awaitsMessages(a *access) bool {
	return a.path != unordered && a.effects&saga.Unbounded != 0 && rt.conn.Corked()
}

// delegate sends a whole call along its path, and reports whether it could. See peer.Loop.Call.
func (rt *Router) delegate(call *saga.Call, a *access, v verdict, ticket uint64) bool {
	r := &rt.loop.remote
	*r = requestFor(call, a)
	if !a.blocks || rt.client.Tracks() { // A client gets no invalidations while it has a call in flight.
		return rt.send(r, a, v, ticket)
	}
	r.Waiter = rt.beginWait(topology.MemberNumber(a.path), ticket)
	sent := rt.send(r, a, v, ticket)
	if sent && (rt.wait.interrupted || rt.conn.HungUp()) {
		rt.loop.peers.InterruptWait(rt.wait.owner, rt.wait.waiter)
	}
	return sent
}

// requestFor returns the request that delegates a call, without its protocol version and epoch.
func requestFor(call *saga.Call, a *access) wire.Request {
	// An owner does not pass a call on (calls.md, invariant 2).
	if invariants.Enabled && call.Delegation != nil {
		panic("router: a delegated call is delegated again")
	}
	r := wire.Request{
		Cmd: call.Cmd, DB: call.DB, Slot: a.slot, Args: call.Args, Queue: call.Queue, Watches: call.Watches,
		Client: call.Client, Seed: call.Seed, Limits: call.Limits,
	}
	if call.User != nil {
		r.User = []byte(call.User.Name)
	}
	return r
}

// heldCall returns a call that another node has returned, as a held command. r must own its memory.
func (rt *Router) heldCall(ticket uint64, r *wire.Request) heldCommand {
	call := &saga.Call{Cmd: r.Cmd, Args: r.Args, Queue: r.Queue, Watches: r.Watches, DB: r.DB}
	rt.client.PrepareCall(call, rt.newWriter())
	call.Seed, call.Client.Tracks = r.Seed, r.Client.Tracks // CLIENT CACHING applied only while the call was read.
	return heldCommand{ticket: ticket, call: call}
}
