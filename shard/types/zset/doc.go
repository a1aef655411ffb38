// Package zset implements sorted sets and their commands.
//
// As in Redis, a small sorted set is an ordered listpack of alternating members and scores. A large sorted set stores
// each member and its score in a record. A data.Table finds the records by member, and a ranktree orders them. Both
// encodings are accessed by rank. Score and lexicographic ranges are first converted to a Window of ranks, so counting,
// listing, storing, popping and removing each need only one implementation.
//
// All changes go through methods of ZSet, which record undo information while a journal is open, so handlers do not
// have to.
//
// ZUNION and the other multi-key commands, ZRANGESTORE, ZMPOP and the blocking commands are implemented in package
// programs, using steps (internal single-key commands) that this package provides.
package zset
