// Package keyspace stores the keys of one shard. A Keyspace has 16 databases. Each database has one hash table per slot
// and an index of expiring keys, and all of them allocate from one arena. A Journal records changes so that they can be
// undone, and an Observer, such as a Recorder, is notified of every change.
//
// Strings and small collections are stored in their key's record. Any other value is a large value: an Object that the
// record refers to by number. Time, the hash seed and random numbers are supplied by the caller, so the same calls
// produce the same keyspace on every replica.
//
// Lookups treat an expired key as missing, unless AccessPolicy.NoExpiry is set. The key is removed by the next lookup
// or by ExpireSome. The fields of a hash can expire as well; see field_expiry.go. Collect frees large values and
// flushed databases incrementally. SnapshotScan and Import copy a keyspace incrementally too, while the shard keeps
// serving.
package keyspace
