//go:build !nextversion

package commands

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
)

// These tables are empty except in builds with the tag "nextversion", which simulate a later version.
var (
	nextVersionCommands []session.Command
	nextVersionPrograms []saga.Command
)
