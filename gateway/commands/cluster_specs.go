package commands

import "github.com/troupedb/troupe/shard/command"

var clusterSpec = command.Spec{
	Name:       "cluster",
	Number:     28,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Tells of the cluster",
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
		&clusterMyidSpec,
		&clusterNodesSpec,
		&clusterReplicasSpec,
		&clusterReplicateSpec,
		&clusterResetSpec,
		&clusterSaveconfigSpec,
		&clusterSetConfigEpochSpec,
		&clusterSetslotSpec,
		&clusterShardsSpec,
		&clusterSlavesSpec,
		&clusterSlotsSpec,
	},
}

var clusterCountFailureReportsSpec = command.Spec{
	Name:       "count-failure-reports",
	Number:     32,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "Whether a node is held to be down: 1 or 0",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.Stale,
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
	Summary:    "How many keys a slot has, whichever node has the slot",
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
	Summary:    "Removes a node that is down, and gives up the data that only it had",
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
	Summary:    "Names of keys of a slot, whichever node has the slot",
	Complexity: "O(N), N the keys asked for",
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
	Summary:    "What CLUSTER can do",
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
	Summary:    "The state of the cluster in figures",
	Complexity: "O(N), N the shards",
	Arity:      2,
	Flags:      command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var clusterKeyslotSpec = command.Spec{
	Name:       "keyslot",
	Number:     42,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "The slot of a key",
	Complexity: "O(N), N the bytes of the key",
	Arity:      3,
	Flags:      command.Stale,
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
	Summary:    "The connections between this node and the others",
	Complexity: "O(N), N the nodes",
	Arity:      2,
	Flags:      command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var clusterMyidSpec = command.Spec{
	Name:       "myid",
	Number:     45,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "The identity of this node",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Stale,
	Route:      command.RouteLocal,
}

var clusterNodesSpec = command.Spec{
	Name:       "nodes",
	Number:     46,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "All nodes and their slots, one line each",
	Complexity: "O(N), N the shards",
	Arity:      2,
	Flags:      command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var clusterReplicasSpec = command.Spec{
	Name:       "replicas",
	Number:     47,
	Group:      command.GroupCluster,
	Since:      "5.0.0",
	Summary:    "The replicas of a node: none",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.Stale,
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
	Summary:    "Nothing, as the catalog is always saved",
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
	Summary:    "The nodes, each with its ranges of slots",
	Complexity: "O(N), N the shards",
	Arity:      2,
	Flags:      command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var clusterSlavesSpec = command.Spec{
	Name:       "slaves",
	Number:     54,
	Group:      command.GroupCluster,
	Since:      "3.0.0",
	Summary:    "The replicas of a node: none",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.Stale,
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
	Summary:    "The ranges of slots, each with its node",
	Complexity: "O(N), N the shards",
	Arity:      2,
	Flags:      command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
	History: []command.Change{
		{Since: "4.0.0", What: "Names the identities of nodes."},
		{Since: "7.0.0", What: "Has a place for what else is known of a node."},
	},
	Deprecated: "7.0.0",
	ReplacedBy: "`CLUSTER SHARDS`",
}
