package saga

import (
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var makers = shard.Makers()

// ReadFromReplica runs a single-key read on a replica of its shard, and reports whether it could. Only the log may
// modify a replica, so the command runs in a workspace that holds the key's value. Large values are left to the
// primary. So are keys that expire soon, because the primary's clock decides when they do.
func (e *Env) ReadFromReplica(from *keyspace.Keyspace, r *engine.Request) bool {
	if r.Cmd.Flags&command.ReadOnly == 0 || !e.workspaceSafe[r.Cmd.ID] {
		return false
	}
	var k keyspace.Key
	from.Key(&k, r.DB, r.Args[r.Key])
	image, expiry, ok := keyspace.AppendSmallImage(nil, from, &k, MaxWorkspaceValue)
	if !ok || expiry != 0 && expiry < max(r.Now, from.Now())+workspaceMinTTL {
		return false
	}
	d := e.openWorkspace(r.Now)
	defer e.closeWorkspace(d)
	d.executing = true
	if ks := d.engine.KS; len(image) > 0 {
		ks.Key(&k, r.DB, r.Args[r.Key])
		ks.SetJournal(&d.journal)
		ks.PutImage(&k, makers, image, expiry)
		ks.SetJournal(nil)
	}
	start := len(r.Out.Buf)
	r.Out.Limit(e.Config.Load().ReplyLimit(engine.Normal))
	d.engine.Step(r, &d.journal)
	if d.executing = false; r.Out.EndLimit() {
		r.Out.Buf = r.Out.Buf[:start]
		r.Out.Error(reply.ErrTooLarge)
	}
	return true
}
