package persistence

import (
	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/session"
)

// Commands returns the commands that this package implements.
func Commands(saver *snapshot.Saver, shutdown *lifecycle.Shutdown) []session.Command {
	h := &handlers{saver: saver, stopper: shutdown}
	return []session.Command{
		{Spec: &bgrewriteaofSpec, Run: h.bgrewriteaof},
		{Spec: &bgsaveSpec, Run: h.bgsave},
		{Spec: &lastsaveSpec, Run: h.lastsave},
		{Spec: &saveSpec, Run: h.save},
		{Spec: &shutdownSpec, Run: h.shutdown},
	}
}

// handlers holds the dependencies of the commands.
type handlers struct {
	saver   *snapshot.Saver
	stopper *lifecycle.Shutdown
}
