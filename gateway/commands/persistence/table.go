package persistence

import (
	"github.com/troupedb/troupe/gateway/session"
)

// Commands lists the commands that this package implements.
var Commands = []session.Command{
	{Spec: &bgrewriteaofSpec, Run: bgrewriteaof},
	{Spec: &bgsaveSpec, Run: bgsave},
	{Spec: &lastsaveSpec, Run: lastsave},
	{Spec: &saveSpec, Run: save},
	{Spec: &shutdownSpec, Run: shutdown},
}
