//go:build !next

package commands

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
)

// laterCommands and laterPrograms are those of a later version, see next_on.go.
var (
	laterCommands []session.Command
	laterPrograms []saga.Command
)
