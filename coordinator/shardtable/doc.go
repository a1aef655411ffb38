// Package shardtable holds the shards of a node.
//
// A Table has a handle for each shard of the cluster. Only the shards for which the node is the primary are open. The
// table opens and closes them as the topology changes. After a restart, a failover or a switchover, it opens them with
// the data from the node's disk or from its Replicas.
//
// The table grows when a shard splits. A handle exists before any topology that names its shard is published.
//
// No other package creates, opens or closes a shard. A test in bench/lint enforces that.
package shardtable
