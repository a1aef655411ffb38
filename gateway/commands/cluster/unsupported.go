package cluster

import (
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// These errors reject the manual Redis Cluster operations that Troupe does not need. Each tells the operator what to do
// instead.
const (
	errSlotsFixed reply.Error = "ERR slots are permanently assigned to shards, which move between nodes " +
		"automatically: use `troupe cluster move SHARD NODE` or `troupe cluster rebalance`"
	errSlotMigration reply.Error = "ERR Troupe moves whole shards instead of slots: use `troupe cluster move SHARD " +
		"NODE` or `troupe cluster rebalance`, and follow the progress with `troupe cluster status`"
	errSyncSlots reply.Error = "ERR Troupe does not take part in Redis's slot migration: use `troupe cluster move " +
		"SHARD NODE` within the cluster, or `troupe import` to copy a Redis Cluster"
	errTrimSlots reply.Error = "ERR a node deletes its keys of a shard automatically once the shard has moved: see " +
		"`troupe cluster move SHARD NODE`"
	errEpochs reply.Error = "ERR epochs are managed by the cluster's catalog and cannot be set: see `troupe " +
		"cluster status`"
	errNoFailover reply.Error = "ERR all nodes are masters, and a node hands off its shards automatically when it " +
		"is stopped: use `troupe cluster drain NODE` to move them permanently"
	errNoReplication reply.Error = "ERR a node cannot be made a replica, because shards are spread over all nodes: " +
		"see `troupe cluster status`"
	errNoReset reply.Error = "ERR a running node cannot be reset: run `troupe cluster drain NODE`, stop the " +
		"node, which then leaves the cluster, and restart it with an empty --dir"
)

// clusterMeet rejects CLUSTER MEET with an error that contains the command line for adding a node to this cluster.
func clusterMeet(s *session.Session, r *session.LocalCall) {
	c, ok := handler.Cluster(s, r)
	if !ok {
		return
	}
	if c.Isolated() {
		r.Out.Error("ERR this node is isolated, so no other node can join it: see --isolated in `troupe node --help`")
		return
	}
	r.Out.Error(reply.Error("ERR nodes join the cluster at startup: start the new node with `" + c.JoinCommand() + "`"))
}

var clusterAddslotsSpec = command.Spec{
	Name:       "addslots",
	Number:     29,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Not supported: slots are permanently assigned to shards",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "slot", Type: command.ArgInteger, Multiple: true},
	},
}

var clusterAddslotsrangeSpec = command.Spec{
	Name:       "addslotsrange",
	Number:     30,
	Group:      command.GroupCluster,
	Since:      "7.0.0",
	Summary:    "Not supported: slots are permanently assigned to shards",
	Complexity: "O(1)",
	Arity:      -4,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "range", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "start-slot", Type: command.ArgInteger},
			{Name: "end-slot", Type: command.ArgInteger},
		}},
	},
}

var clusterBumpepochSpec = command.Spec{
	Name:       "bumpepoch",
	Number:     31,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Not supported: epochs are managed by the catalog",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var clusterDelslotsSpec = command.Spec{
	Name:       "delslots",
	Number:     34,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Not supported: slots are permanently assigned to shards",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "slot", Type: command.ArgInteger, Multiple: true},
	},
}

var clusterDelslotsrangeSpec = command.Spec{
	Name:       "delslotsrange",
	Number:     35,
	Group:      command.GroupCluster,
	Since:      "7.0.0",
	Summary:    "Not supported: slots are permanently assigned to shards",
	Complexity: "O(1)",
	Arity:      -4,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "range", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "start-slot", Type: command.ArgInteger},
			{Name: "end-slot", Type: command.ArgInteger},
		}},
	},
}

var clusterFailoverSpec = command.Spec{
	Name:       "failover",
	Number:     36,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Not supported: all nodes are masters",
	Complexity: "O(1)",
	Arity:      -2,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "options", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "force", Type: command.ArgPureToken, Token: "FORCE"},
			{Name: "takeover", Type: command.ArgPureToken, Token: "TAKEOVER"},
		}},
	},
}

var clusterFlushslotsSpec = command.Spec{
	Name:       "flushslots",
	Number:     37,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Not supported: slots are permanently assigned to shards",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
}

var clusterMeetSpec = command.Spec{
	Name:       "meet",
	Number:     44,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Not supported: nodes join the cluster at startup",
	Complexity: "O(1)",
	Arity:      -4,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "ip", Type: command.ArgString},
		{Name: "port", Type: command.ArgInteger},
		{Name: "cluster-bus-port", Type: command.ArgInteger, Since: "4.0.0", Optional: true},
	},
	History: []command.Change{
		{Since: "4.0.0", Description: "Accepts the cluster bus port."},
	},
}

var clusterReplicateSpec = command.Spec{
	Name:       "replicate",
	Number:     48,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Not supported: replicas are assigned automatically",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "node-id", Type: command.ArgString},
	},
}

var clusterResetSpec = command.Spec{
	Name:       "reset",
	Number:     49,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Not supported: restart the node with an empty data directory instead",
	Complexity: "O(1)",
	Arity:      -2,
	Flags:      command.Admin | command.NoScript | command.Stale,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "reset-type", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "hard", Type: command.ArgPureToken, Token: "HARD"},
			{Name: "soft", Type: command.ArgPureToken, Token: "SOFT"},
		}},
	},
}

var clusterSetConfigEpochSpec = command.Spec{
	Name:       "set-config-epoch",
	Number:     51,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Not supported: epochs are managed by the catalog",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "config-epoch", Type: command.ArgInteger},
	},
}

var clusterSetslotSpec = command.Spec{
	Name:       "setslot",
	Number:     52,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Not supported: slots move with their shard",
	Complexity: "O(1)",
	Arity:      -4,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "slot", Type: command.ArgInteger},
		{Name: "subcommand", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "importing", Type: command.ArgString, Display: "node-id", Token: "IMPORTING"},
			{Name: "migrating", Type: command.ArgString, Display: "node-id", Token: "MIGRATING"},
			{Name: "node", Type: command.ArgString, Display: "node-id", Token: "NODE"},
			{Name: "stable", Type: command.ArgPureToken, Token: "STABLE"},
		}},
	},
}

var askingSpec = command.Spec{
	Name:       "asking",
	Number:     2,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Has no effect, because any node can execute any command",
	Complexity: "O(1)",
	Arity:      1,
	Flags:      command.Fast,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
}

var readonlySpec = command.Spec{
	Name:       "readonly",
	Number:     168,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Allows replicas on this node to serve this connection's reads",
	Complexity: "O(1)",
	Arity:      1,
	Flags:      command.Loading | command.Stale | command.Fast,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
}

var readwriteSpec = command.Spec{
	Name:       "readwrite",
	Number:     169,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Turns off READONLY for this connection",
	Complexity: "O(1)",
	Arity:      1,
	Flags:      command.Loading | command.Stale | command.Fast,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
}

var clusterMigrationSpec = command.Spec{
	Name:       "migration",
	Number:     662,
	Group:      command.GroupCluster,
	Since:      "8.4.0",
	Summary:    "Not supported: Troupe moves whole shards",
	Complexity: "O(1)",
	Arity:      -4,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "subcommand", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "import", Type: command.ArgBlock, Token: "IMPORT", Multiple: true, Args: []command.Arg{
				{Name: "start-slot", Type: command.ArgInteger},
				{Name: "end-slot", Type: command.ArgInteger},
			}},
			{Name: "cancel", Type: command.ArgOneOf, Token: "CANCEL", Args: []command.Arg{
				{Name: "task-id", Type: command.ArgString, Token: "ID"},
				{Name: "all", Type: command.ArgPureToken, Token: "ALL"},
			}},
			{Name: "status", Type: command.ArgOneOf, Token: "STATUS", Args: []command.Arg{
				{Name: "task-id", Type: command.ArgString, Token: "ID", Optional: true},
				{Name: "all", Type: command.ArgPureToken, Token: "ALL", Optional: true},
			}},
		}},
	},
}

var clusterSyncslotsSpec = command.Spec{
	Name:       "syncslots",
	Number:     663,
	Group:      command.GroupCluster,
	Since:      "8.4.0",
	Summary:    "Not supported: nodes transfer shards with their own protocol",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "subcommand", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "sync", Type: command.ArgBlock, Token: "SYNC", Args: []command.Arg{
				{Name: "task-id", Type: command.ArgString},
				{Name: "slot-range", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
					{Name: "start-slot", Type: command.ArgInteger},
					{Name: "end-slot", Type: command.ArgInteger},
				}},
			}},
			{Name: "task-id", Type: command.ArgString, Token: "RDBCHANNEL"},
			{Name: "snapshot-eof", Type: command.ArgPureToken, Token: "SNAPSHOT-EOF"},
			{Name: "stream-eof", Type: command.ArgPureToken, Token: "STREAM-EOF"},
			{Name: "ack", Type: command.ArgBlock, Token: "ACK", Args: []command.Arg{
				{Name: "state", Type: command.ArgString},
				{Name: "offset", Type: command.ArgInteger},
			}},
			{Name: "error", Type: command.ArgString, Token: "FAIL"},
			{Name: "conf", Type: command.ArgBlock, Token: "CONF", Args: []command.Arg{
				{Name: "option", Type: command.ArgString, Multiple: true},
				{Name: "value", Type: command.ArgString, Multiple: true},
			}},
		}},
	},
}

var trimslotsSpec = command.Spec{
	Name:       "trimslots",
	Number:     664,
	Group:      command.GroupServer,
	Since:      "8.4.0",
	Summary:    "Not supported: a node frees a shard that has moved automatically",
	Complexity: "O(1)",
	Arity:      -5,
	Flags:      command.Write,
	ACL:        command.CatKeyspace | command.CatDangerous,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "ranges", Type: command.ArgBlock, Token: "RANGES", Args: []command.Arg{
			{Name: "numranges", Type: command.ArgInteger},
			{Name: "slots", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
				{Name: "startslot", Type: command.ArgInteger},
				{Name: "endslot", Type: command.ArgInteger},
			}},
		}},
	},
}
