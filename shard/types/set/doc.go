// Package set implements the single-key set commands and the steps from which the multi-key set commands are built.
//
// A small set is an intset if all its members are integers, and a listpack otherwise. A large set is a table of records
// in the shard's arena, keyed by member. The Set type gives commands one view of all three encodings. All changes go
// through its methods, which record undo information, so handlers do not need to know about transactions.
//
// Multi-key commands such as SINTER pass intermediate results as a Members value, which is an encoded SMEMBERS reply.
// The shards that hold the other sets then filter it.
package set
