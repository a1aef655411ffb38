// Package keyspace stores the keys of one shard. A Keyspace has 16 databases. Each database has one hash table per slot
// and an index of expiring keys, and all of them allocate from one arena. A Journal is the in-memory undo record of a
// transaction, and is unrelated to the journal on disk. An Observer, such as a Recorder, is notified of every change.
//
// Strings and small collections are stored in their key's record. Any other value is stored as an Object, which the
// record refers to by number. This package calls it a large value. Time, the hash seed and random numbers are supplied
// by the caller, so the same calls produce the same keyspace on every replica.
//
// Lookups treat an expired key as missing, unless AccessPolicy.NoExpiry is set. The key is removed by the next lookup
// or by ExpireSome. The fields of a hash can expire as well; see field_expiry.go. Collect frees large values and
// flushed databases incrementally. SnapshotScan and Import copy a keyspace incrementally too, while the shard keeps
// serving.
package keyspace
