// Package placement decides which member should be the primary of each shard, and which members should be its replicas.
// Plan is a pure function from members and shards to the moves that are worth making. Its result does not depend on the
// order of the members.
//
// Plan's goals, in order of priority, are:
//
//  1. A member that is leaving or has been removed has no shards.
//  2. No member's data (its load) exceeds the mean by more than a tenth, unless the difference is too small to justify
//     a move.
//  3. The members that are up have about the same number of slots. Slots predict future data and traffic.
//  4. If the slots do not divide evenly, the remainder is spread across zones in proportion to their sizes.
//  5. If one member handles many more commands than another, they swap shards (see PlanOpsBalance), unless that would
//     violate an earlier goal.
//
// Balancing always ends: a move or swap for goal 2 reduces the members' excess data, and a move for goal 3 evens out
// their slots without adding to that excess.
//
// PlanSplits divides shards that are too large or too busy, or too coarse for moves to meet goals 2 and 3.
//
// A member that is down keeps its shards, because it cannot send their data.
package placement
