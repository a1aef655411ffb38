package session

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// readCopy answers a command on a key of another node from this node's copy, and tells whether it could.
//
// A copy that is in sync has all that was acknowledged, and perhaps writes that are about to be. If the catalog drops it, this node
// hears so before its lease ends. So a reply is never older than a lease is long.
func (s *Session) readFromReplica(c keyCommand) bool {
	replicas, ok := s.Server.Cluster.(ReplicaSource)
	if !ok || s.w.fenced || s.Tracking != nil || s.Replies.len() > 0 { // else an earlier command may still change the key
		return false
	}
	env := s.Server.Env
	return replicas.ViewReplica(env.Slots.Shard(c.slot), func(ks *keyspace.Keyspace) bool {
		s.w.req = engine.Request{Cmd: c.cmd, DB: c.db, Slot: c.slot, Key: c.cmd.KeyPos, Args: c.args, Out: s.Replies.out(), Now: s.w.clock()}
		return env.ReadFromReplica(ks, &s.w.req)
	})
}
