package saga

import (
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var makers = shard.Makers()

// replicaMinTTL is the shortest TTL, in milliseconds, with which a key is read from a replica. It allows for a primary
// whose clock is ahead.
const replicaMinTTL = 10_000

// ReadFromReplica runs a single-key read on a replica of the key's shard. Only the replication log may modify a
// replica, so the command runs in a workspace that holds a copy of the value. ReadFromReplica returns false if the read
// must go to the primary instead. That is the case for large values, and for keys that expire soon, because the
// primary's clock decides when a key expires.
func (e *Env) ReadFromReplica(replica *keyspace.Keyspace, r *engine.Request) bool {
	if r.Cmd.Flags&command.ReadOnly == 0 || !e.registry.workspaceSafe[r.Cmd.ID] {
		return false
	}
	var k keyspace.Key
	replica.Key(&k, r.DB, r.Args[r.Key])
	image, expiry, ok := keyspace.AppendSmallImage(nil, replica, &k, MaxWorkspaceValue)
	if !ok || expiry != 0 && expiry < max(r.Now, replica.Now())+replicaMinTTL {
		return false
	}
	ws := e.openWorkspace(r.Now)
	defer e.closeWorkspace(ws)
	ws.executing = true
	if ks := ws.engine.KS; len(image) > 0 {
		ks.Key(&k, r.DB, r.Args[r.Key])
		ks.SetJournal(&ws.journal)
		ks.PutImage(&k, makers, image, expiry)
		ks.SetJournal(nil)
	}
	start := len(r.Out.Buf)
	r.Out.Limit(e.Shards.Config().ReplyLimit(engine.Normal))
	ws.engine.Step(r, &ws.journal)
	ws.executing = false
	if r.Out.EndLimit() {
		r.Out.Buf = r.Out.Buf[:start]
		r.Out.Error(reply.ErrTooLarge)
	}
	return true
}
