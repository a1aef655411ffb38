package router

import (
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
			a.keys = append(a.keys, args[k.Pos])
		}
		if a.effects&saga.Unbounded == 0 {
			a.effects |= env.EffectsOf(cmd, args)
		}
	}
	if rt.replies.Len() == 0 && !rt.client.HasMoreInput() {
		a.effects = saga.Unbounded // Nothing precedes or follows the call, so there is no need to compile a script.
	}
	for _, q := range call.Queue {
		include(q.Cmd, q.Args)
	}
	blocking := env.BlockingOf(call.Cmd, call.Args)
	a.blocks = blocking != saga.NeverBlocks
	if len(call.Queue) == 0 && !rt.isKeyspaceRead(call.Cmd, call.Args) {
		include(call.Cmd, call.Args)
	}
	l.accessKeys = a.keys
	if start, ok := env.StartSlot(call); ok { // SCAN is likely to read only the keys at its cursor.
		a.slot, a.path = start, pathTo(topo, start)
	}
	for i := 0; i < len(a.keys) && a.path != unordered; i++ {
		a.slot = slot.In(topo.Slots, a.keys[i])
		to := pathTo(topo, a.slot)
		a.path, a.remote = a.path.join(to), a.remote || to != unordered
	}
	if a.path == noPath || blocking == saga.WaitsForNewData || !rt.mayDelegate(topo, call) {
		a.path = unordered
	}
	return a
}

// mayDelegate reports whether a call may be sent whole to the node that has its keys. That excludes internal commands
// other than a transaction without watches, and all calls while the nodes run different versions.
func (rt *Router) mayDelegate(topo *topology.Topology, call *saga.Call) bool {
	switch {
	case topo.MixedVersions || !rt.client.MayDelegate():
		return false
	case len(call.Queue) > 0:
		return len(call.Watches) == 0 && wire.CanSendQueue(call.Queue)
	}
	return call.Cmd.Flags&command.Internal == 0 &&
		(call.Cmd.Route == command.RouteSaga || rt.isKeyspaceRead(call.Cmd, call.Args))
}

// delegate sends a whole call along its path, and reports whether it could. See peer.Loop.Call.
func (rt *Router) delegate(call *saga.Call, a *access, v verdict, ticket uint64) bool {
	r := &rt.loop.remote
	*r = wire.Request{
		Cmd: call.Cmd, DB: call.DB, Slot: a.slot, Args: call.Args, Queue: call.Queue, Client: call.Client,
		Seed: call.Seed, Limits: call.Limits,
	}
	if call.User != nil {
		r.User = []byte(call.User.Name)
	}
	return rt.send(r, a, v, ticket)
}

// heldCall returns a call that another node has returned, as a held command. r must own its memory.
func (rt *Router) heldCall(ticket uint64, r *wire.Request) heldCommand {
	call := &saga.Call{Cmd: r.Cmd, Args: r.Args, Queue: r.Queue, DB: r.DB}
	rt.client.PrepareCall(call, rt.newWriter())
	call.Seed, call.Client.Tracks = r.Seed, r.Client.Tracks // CLIENT CACHING applied only while the call was read.
	return heldCommand{ticket: ticket, call: call}
}
