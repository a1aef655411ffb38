//go:build !next

package commands

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
)

// laterCommands and laterPrograms are empty unless the build tag "next" is set.
var (
	laterCommands []session.Command
	laterPrograms []saga.Command
)
