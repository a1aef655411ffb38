// Package set implements the single-key set commands and the steps from which the multi-key set commands are built.
//
// A small set of integers is an intset. Any other set is a table of records in the shard's arena, keyed by member. The
// Set type gives commands one view of both encodings. All changes go through its Add and Remove methods, which record
// undo information, so handlers do not need to know about transactions.
//
// Between the steps of SINTER and related commands, members are passed as Members. This is the encoded reply of
// SMEMBERS, which the shards of the other sets then filter.
package set
