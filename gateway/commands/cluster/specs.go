package cluster

import (
	"github.com/troupedb/troupe/shard/command"
)

var clusterSpec = command.Spec{
	Name:       "cluster",
	Number:     28,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Inspects the cluster",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&clusterAddslotsSpec,
		&clusterAddslotsrangeSpec,
		&clusterBumpepochSpec,
		&clusterCountFailureReportsSpec,
		&clusterCountkeysinslotSpec,
		&clusterDelslotsSpec,
		&clusterDelslotsrangeSpec,
		&clusterFailoverSpec,
		&clusterFlushslotsSpec,
		&clusterForgetSpec,
		&clusterGetkeysinslotSpec,
		&clusterHelpSpec,
		&clusterInfoSpec,
		&clusterKeyslotSpec,
		&clusterLinksSpec,
		&clusterMeetSpec,
		&clusterMigrationSpec,
		&clusterMyidSpec,
		&clusterMyshardidSpec,
		&clusterNodesSpec,
		&clusterReplicasSpec,
		&clusterReplicateSpec,
		&clusterResetSpec,
		&clusterSaveconfigSpec,
		&clusterSetConfigEpochSpec,
		&clusterSetslotSpec,
		&clusterShardsSpec,
		&clusterSlavesSpec,
		&clusterSlotStatsSpec,
		&clusterSlotsSpec,
		&clusterSyncslotsSpec,
	},
}

var clusterCountFailureReportsSpec = command.Spec{
	Name:       "count-failure-reports",
	Number:     32,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Returns 1 if the node is marked as down, and 0 otherwise",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "node-id", Type: command.ArgString},
	},
}

var clusterCountkeysinslotSpec = command.Spec{
	Name:       "countkeysinslot",
	Number:     33,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Returns the number of keys in a slot, on whichever node serves it",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Stale,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "slot", Type: command.ArgInteger},
	},
}

var clusterForgetSpec = command.Spec{
	Name:       "forget",
	Number:     38,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Removes a node that is down and discards any data that only it held",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "node-id", Type: command.ArgString},
	},
}

var clusterGetkeysinslotSpec = command.Spec{
	Name:       "getkeysinslot",
	Number:     39,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Lists keys in a slot, on whichever node serves it",
	Complexity: "O(N), where N is the number of keys requested",
	Arity:      4,
	Flags:      command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "slot", Type: command.ArgInteger},
		{Name: "count", Type: command.ArgInteger},
	},
}

var clusterHelpSpec = command.Spec{
	Name:       "help",
	Number:     40,
	Group:      command.GroupCluster,
	Since:      "5.0.0",
	Summary:    "Describes the CLUSTER subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var clusterInfoSpec = command.Spec{
	Name:       "info",
	Number:     41,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Returns the cluster state and statistics",
	Complexity: "O(N), where N is the number of shards",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var clusterKeyslotSpec = command.Spec{
	Name:       "keyslot",
	Number:     42,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Returns the slot of a key",
	Complexity: "O(N), where N is the number of bytes in the key",
	Arity:      3,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgString},
	},
}

var clusterLinksSpec = command.Spec{
	Name:       "links",
	Number:     43,
	Group:      command.GroupCluster,
	Since:      "7.0.0",
	Summary:    "Lists the connections between this node and its peers",
	Complexity: "O(N), where N is the number of nodes",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var clusterMyidSpec = command.Spec{
	Name:       "myid",
	Number:     45,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Returns the ID of this node",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var clusterNodesSpec = command.Spec{
	Name:       "nodes",
	Number:     46,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Lists all nodes and their slots, one node per line",
	Complexity: "O(N), where N is the number of shards",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var clusterReplicasSpec = command.Spec{
	Name:       "replicas",
	Number:     47,
	Group:      command.GroupCluster,
	Since:      "5.0.0",
	Summary:    "Lists the in-sync replicas of a node",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "node-id", Type: command.ArgString},
	},
}

var clusterSaveconfigSpec = command.Spec{
	Name:       "saveconfig",
	Number:     50,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Has no effect, because the catalog is saved on every change",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Admin | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
}

var clusterShardsSpec = command.Spec{
	Name:       "shards",
	Number:     53,
	Group:      command.GroupCluster,
	Since:      "7.0.0",
	Summary:    "Lists the nodes and their slot ranges",
	Complexity: "O(N), where N is the number of shards",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var clusterSlavesSpec = command.Spec{
	Name:       "slaves",
	Number:     54,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Lists the in-sync replicas of a node",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "node-id", Type: command.ArgString},
	},
	Deprecated: "5.0.0",
	ReplacedBy: "`CLUSTER REPLICAS`",
}

var clusterSlotsSpec = command.Spec{
	Name:       "slots",
	Number:     55,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Lists the slot ranges and the node that serves each",
	Complexity: "O(N), where N is the number of shards",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
	History: []command.Change{
		{Since: "4.0.0", Description: "Shows node IDs."},
		{Since: "7.0.0", Description: "Shows additional node metadata."},
	},
	Deprecated: "7.0.0",
	ReplacedBy: "`CLUSTER SHARDS`",
}

var clusterMyshardidSpec = command.Spec{
	Name:       "myshardid",
	Number:     660,
	Group:      command.GroupCluster,
	Since:      "7.2.0",
	Summary:    "Returns the ID of the group of slots that this node serves",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}
