// Package migrate moves a shard from its primary to another node while the shard keeps serving. Source and Target
// implement the two sides as pure state machines: they consume events (frames, chunks, ticks and shard assignments) and
// return Actions for the caller to perform.
//
// A move has four steps:
//
//  1. The source sends the shard's keys in chunks, followed by the changes made in the meantime. The target imports and
//     acknowledges each chunk.
//  2. When little data remains, the source seals the shard, which stops it from serving, and sends the rest.
//  3. Once the last chunk is acknowledged, the source proposes to commit the move. That catalog entry is the cutover.
//  4. The source closes and frees the shard, and the target opens it at the new epoch.
//
// At most Window chunks are in flight. Any frame may be lost, duplicated or delayed. An acknowledgement names the next
// chunk that the target needs. The source resends unacknowledged chunks after a timeout, or immediately after
// reconnecting. If either side crashes, the catalog aborts the move.
//
// Only the source proposes to commit, and only after the target has all of the data. The source remains the primary
// until the entry is applied, but the shard is sealed, so neither side serves. If there is no decision within
// SealTimeout, or the target is suspected of being down, the source proposes to abort. It unseals the shard only after
// the abort has been applied, because the commit may have been applied first. Both sides derive the decision from the
// shard's assignment (see OutcomeOf). As a result, at most one side serves at any time, and however a move ends, the
// primary has all acknowledged writes.
//
// A split is a move of a shard's upper slots to a new shard, which may be on the same node. In step 4, the source then
// keeps the lower slots and reopens them at the new epoch.
package migrate
