// Package snapshot is the only writer of cluster-wide snapshots. SAVE, BGSAVE, save points, shutdown, `troupe backup`
// and the full sync of a downstream Redis server all obtain a Snapshot here and write it with Snapshot.WriteRDB.
//
// A snapshot holds the keys and the function libraries at a single point in time, called the cut. It is taken while the
// cluster is online, in three steps:
//
//  1. Every primary scans its shards and encodes their contents as a stream of operations. A node's scans are called
//     its source. After visiting all keys, a scan keeps reporting changes to them. The node that takes the snapshot
//     collects the operations in a temporary file.
//  2. One transaction locks all keys of all shards, so that no other transaction is half applied, and ends the scans.
//     This is the cut. Clients wait for about two round trips.
//  3. One shard at a time is rebuilt in memory from its operations and written as RDB.
//
// When the last node of a cluster shuts down, it seals its shards. Sealed shards cannot change, so steps 1 and 2 are
// skipped and the shards are read in place (see Service.Sealed).
package snapshot
