package commands

import (
	"slices"

	"github.com/troupedb/troupe/gateway/commands/aclcmd"
	"github.com/troupedb/troupe/gateway/commands/cluster"
	"github.com/troupedb/troupe/gateway/commands/configcmd"
	"github.com/troupedb/troupe/gateway/commands/connection"
	"github.com/troupedb/troupe/gateway/commands/debug"
	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/commands/persistence"
	"github.com/troupedb/troupe/gateway/commands/scripting"
)

// Commands lists the commands of all subpackages.
var Commands = slices.Concat(
	aclcmd.Commands,
	cluster.Commands,
	configcmd.Commands,
	connection.Commands,
	debug.Commands,
	info.Commands,
	persistence.Commands,
	scripting.Commands,
	nextVersionCommands,
)

// Programs lists the saga programs of all subpackages. The Local field of their call must be a *session.Session.
var Programs = slices.Concat(cluster.Programs, debug.Programs, info.Programs, scripting.Programs, nextVersionPrograms)
