package cluster

import (
	"github.com/troupedb/troupe/gateway/commands/configcmd"
	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/shard/command"
)

var troupeSpec = command.Spec{
	Name:       "troupe",
	Number:     220,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Inspects and administers the cluster; used by `troupe cluster`",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&troupeAcknowledgeLossSpec,
		&troupeBackupSpec,
		&troupeDiagnoseSpec,
		&troupeDrainSpec,
		&info.TroupeStatsSpec,
		&troupeRemoveSpec,
		&troupeHelpSpec,
		&upstream.ImportSpec,
		&troupeKeyPatternSpec,
		&troupeMoveSpec,
		&troupeSplitSpec,
		&troupeRebalanceSpec,
		&troupeRecoverSpec,
		&troupeResumeSpec,
		&troupeStandbySpec,
		&troupeStatusSpec,
		&troupeStopSpec,
		&configcmd.TroupeUnsetSpec,
	},
}

// troupeFlags holds the flags of the subcommands that wait for the catalog. Such commands cannot run in a transaction.
const troupeFlags = command.Admin | command.NoScript | command.NoMulti | command.Stale

var troupeDrainSpec = command.Spec{
	Name:       "drain",
	Number:     221,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Moves all shards off a node",
	Complexity: "O(1) plus O(N) in the background, where N is the number of keys on the node",
	Arity:      -3,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "node", Type: command.ArgString},
	},
}

var troupeRemoveSpec = command.Spec{
	Name:       "remove",
	Number:     222,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Removes a node that is down and discards any data that only it held",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "node", Type: command.ArgString},
		{Name: "yes", Type: command.ArgPureToken, Token: "YES", Optional: true},
	},
}

var troupeHelpSpec = command.Spec{
	Name:       "help",
	Number:     223,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Describes the TROUPE subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var troupeMoveSpec = command.Spec{
	Name:       "move",
	Number:     224,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Moves a shard to another node while it continues to serve",
	Complexity: "O(1) plus O(N) in the background, where N is the number of keys in the shard",
	Arity:      4,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "shard", Type: command.ArgInteger},
		{Name: "node", Type: command.ArgString},
	},
}

var troupeSplitSpec = command.Spec{
	Name:       "split",
	Number:     611,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Moves the upper half of a shard's slots to a new shard while it continues to serve",
	Complexity: "O(1) plus O(N) in the background, where N is the number of keys in the shard",
	Arity:      -3,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "shard", Type: command.ArgInteger},
		{Name: "node", Type: command.ArgString, Optional: true},
	},
}

var troupeRebalanceSpec = command.Spec{
	Name:       "rebalance",
	Number:     225,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Spreads the shards evenly across the nodes",
	Complexity: "O(N), where N is the number of shards",
	Arity:      2,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
}

var troupeRecoverSpec = command.Spec{
	Name:       "recover",
	Number:     226,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Restarts the cluster from the surviving nodes after a permanent loss of quorum",
	Complexity: "O(N), where N is the number of shards",
	Arity:      -2,
	Flags:      troupeFlags | command.Loading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "yes", Type: command.ArgPureToken, Token: "YES", Optional: true},
	},
}

var troupeResumeSpec = command.Spec{
	Name:       "resume",
	Number:     739,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Lets a node that has lost data join without the replica that it is waiting for",
	Complexity: "O(N), where N is the number of shards",
	Arity:      -3,
	Flags:      troupeFlags | command.Loading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "name", Type: command.ArgString},
		{Name: "yes", Type: command.ArgPureToken, Token: "YES", Optional: true},
	},
}

var troupeStatusSpec = command.Spec{
	Name:       "status",
	Number:     227,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Returns the status of nodes, shards and moves as JSON",
	Complexity: "O(N), where N is the number of shards",
	Arity:      2,
	Flags:      troupeFlags | command.Loading,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var troupeAcknowledgeLossSpec = command.Spec{
	Name:       "acknowledge-loss",
	Number:     610,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Acknowledges data losses up to and including an ID, so that they are no longer reported",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "id", Type: command.ArgInteger},
	},
}

var troupeStopSpec = command.Spec{
	Name:       "stop",
	Number:     733,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Stops all nodes without handoffs",
	Complexity: "O(N), where N is the number of nodes",
	Arity:      -2,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "yes", Type: command.ArgPureToken, Token: "YES", Optional: true},
		{Name: "force", Type: command.ArgPureToken, Token: "FORCE", Optional: true},
	},
}
