// Package data manages the memory of a shard.
//
//   - An Arena allocates blocks that the garbage collector neither scans nor moves. Its owner compacts it; see
//     Arena.Drain and Arena.Repack.
//   - A record stores a key and a small value in one block, and is identified by a 32-bit Ref.
//   - An Extent is separately mapped memory for one large value.
//   - A Table is a hash table of Refs. It grows one small segment at a time, so an insert never causes a long pause,
//     and SCAN can iterate over it in hash order while it grows and shrinks.
//
// The keyspace and all large hashes, sets and sorted sets are Tables over their shard's Arena. Neither type is safe for
// concurrent use; both are protected by the shard's mailbox lock. This package knows nothing about time, Redis types or
// replies. Its subpackages provide the other data structures (listpack, intset, quicklist, ranktree, sparse, hll,
// geohash) and small utilities (num, glob, regex, rng, bulk).
package data
