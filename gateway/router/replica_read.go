package router

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// readFromReplica serves a read of a remote key from this node's replica, and reports whether it could.
//
// The read is served only if the replica is in sync and holds the shard in its current epoch. It has then received all
// of the shard's acknowledged writes, and has applied those that it knows to be committed. If the catalog removes the
// replica from the in-sync set, this node either learns of the removal or is fenced when its lease expires. A reply is
// therefore never stale by more than the lease duration.
func (rt *Router) readFromReplica(c keyCommand) bool {
	replicas := rt.node.Membership.Cluster()
	// An earlier in-flight command could still change the key.
	if replicas == nil || rt.loop.fenced || rt.replies.Len() > 0 {
		return false
	}
	env := rt.env
	return replicas.ViewReplica(rt.topology().Shard(c.slot), func(ks *keyspace.Keyspace) bool {
		rt.loop.req = engine.Request{
			Cmd: c.cmd, DB: c.db, Slot: c.slot, Key: c.cmd.KeyPos, Args: c.args, Out: rt.replies.Out(),
			Now: rt.loop.Now(),
		}
		return ks.Serves(c.args[c.cmd.KeyPos], c.slot) && (!env.Shards.Config().Standby || ks.HasStandbyPoint()) &&
			env.ReadFromReplica(ks, &rt.loop.req)
	})
}
