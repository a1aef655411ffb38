// Package failover reconciles the replicas of a failed primary before one of them is promoted. It has no goroutines,
// clocks or sockets: package replication runs it over real links, and the simulator over simulated ones.
//
// With a replication factor of three or more, some of the promotion candidate's own replicas also hold the failed
// primary's log. These are the surviving replicas. Each may have received a different amount of the log's
// unacknowledged tail. Before the candidate opens the shards, all of them extend their logs to the longest one, and
// each survivor merges the result into its replica of the candidate. No shard has to be copied, and the candidate
// itself may fail at any point.
//
// If a survivor cannot be reconciled, the candidate closes its link. The candidate then acknowledges no writes until
// the catalog has removed that survivor from the in-sync set.
package failover
