package session

import (
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// readFromReplica serves a read of a remote key from this node's replica, and reports whether it could.
//
// An in-sync replica contains every acknowledged write, and possibly writes that are about to be acknowledged. If the
// catalog removes the replica from the in-sync set, this node learns of that before its lease expires. A reply is
// therefore never stale by more than the lease duration.
func (s *Session) readFromReplica(c keyCommand) bool {
	replicas, ok := s.Server.Membership.Cluster().(control.ReplicaSource)
	// An earlier in-flight command could still change the key.
	if !ok || s.w.fenced || s.Tracking != nil || s.Replies.len() > 0 {
		return false
	}
	env := s.Server.Env
	return replicas.ViewReplica(env.Slots.Shard(c.slot), func(ks *keyspace.Keyspace) bool {
		s.w.req = engine.Request{
			Cmd: c.cmd, DB: c.db, Slot: c.slot, Key: c.cmd.KeyPos, Args: c.args, Out: s.Replies.out(), Now: s.w.clock(),
		}
		return env.ReadFromReplica(ks, &s.w.req)
	})
}
