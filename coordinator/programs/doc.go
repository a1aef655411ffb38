// Package programs has the commands on data that span shards: MGET, RENAME, set algebra, SORT, SCAN, pops that block, and so on.
//
// Each is a row and a saga.Program: straight code that runs steps at shards and writes one reply. Package saga makes it atomic,
// and nothing here knows of locks, messages or nodes.
package programs
