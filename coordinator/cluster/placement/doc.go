// Package placement decides which members should hold each shard, as its primary and as its replicas. Its functions are
// pure, and no safety property depends on their results. docs/internals/placement.md explains the design.
//
// One cost function ranks all placements. Its parts, in order of priority, are:
//
//  1. Flaws: each shard has all its copies, on members that its primary can reach, on disks if its primary has one, and
//     in different zones.
//  2. Crowding: no member is close to its memory limit.
//  3. Surplus links: the replicas of a primary's shards are on at most Cluster.Spread members.
//  4. Imbalance: each member serves and holds a share of the shards in proportion to its capacity.
//
// Cluster.Repair fills the places that have become vacant, and chooses the cheapest member for each. Cluster.Balance
// returns steps that lower the cost by more than the price of the copying, so it always ends. Cluster.Splits divides
// the shards that are too large, too busy, or too coarse to balance, and Cluster.BalanceOps evens out the traffic among
// the placements that Balance leaves alone. Cluster.Startable says which steps may begin now.
//
// In a dense cluster, Cluster.Gather replaces balancing, and gives all shards the same layout. A Policy decides when a
// cluster is dense.
//
// A member that is down keeps the shards that it serves, because it cannot send their data.
package placement
