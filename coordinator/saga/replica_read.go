package saga

import (
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

var makers = shard.Makers()

// ReadCopy runs a command that reads one key on a copy of its shard, and tells whether it could. Only its log may change a copy,
// so the command runs in a workspace with the key's value. Large values are left to the owner, and so are keys that soon expire, as
// the owner's clock decides that.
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
