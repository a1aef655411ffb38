// Package failover reconciles the replicas of a failed primary before one of them is promoted. It has no goroutines,
// clocks or sockets, and package replication runs it over its links.
//
// With a replication factor of three or more, some of the promotion candidate's own replicas also hold the failed
// primary's log. These are the surviving replicas, or survivors. Each may have received a different amount of the log's
// unacknowledged tail. Before the candidate opens the shards, the candidate and the survivors extend their logs to
// match the longest. Each survivor then merges the result into its replica of the candidate. No shard has to be copied,
// and the protocol tolerates a failure of the candidate at any point.
//
// If a survivor cannot be reconciled, the candidate closes the link to it. The candidate then acknowledges no writes
// until the catalog has removed that survivor from the in-sync set.
package failover
