// Package placement decides which member should be the primary of each shard, and which members should be its replicas.
// Plan is a pure function from members and shards to the moves that are worth making. Its result does not depend on the
// order of the members.
//
// Plan's goals, in order of priority, are:
//
//  1. A member that is leaving or has been removed has no shards.
//  2. The shard counts of the members that are up differ by at most one.
//  3. There are as few moves as possible. A new member receives its share, and no other shard moves.
//  4. If the shards do not divide evenly, the remainder is spread across zones in proportion to their sizes.
//  5. If the members' data sizes (loads) still differ by more than LoadSlack allows, and by enough to justify a move,
//     members swap shards. Swapping keeps the counts even.
//  6. If one member handles many more commands than another, they also swap shards (see PlanOpsBalance), unless that
//     would violate goal 5.
//
// A member that is down keeps its shards, because it cannot send their data.
package placement
