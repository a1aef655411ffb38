// Package placement decides which member should own which shard. Plan is a pure function from members and shards
// to the moves that are worth making. The order of its arguments does not matter.
//
// Its aims are, the most important first:
//
//  1. A member that leaves or is gone has no shards.
//  2. The numbers of shards of the members that are up differ by one at most.
//  3. There are as few moves as possible: a new member gets its share, and no other shard moves.
//  4. If the division leaves a remainder, those shards are spread over zones in proportion to their members.
//  5. If loads still differ by more than LoadSlack, and by enough to be worth a move, members exchange shards, which
//     keeps the numbers even.
//  6. If a member runs many more commands than another, they exchange shards too (Relief), unless that spoils aim 5.
//
// A member that is down keeps its shards, as it has the only copy of their data.
package placement
