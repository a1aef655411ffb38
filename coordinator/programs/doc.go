// Package programs implements the data commands that can span shards, such as MGET, RENAME, set algebra, SORT, SCAN and
// the blocking pops.
//
// Each command consists of a command.Spec and a saga.Program. A program is sequential code that runs steps on shards
// and writes one reply. Package saga makes it atomic, so programs do not deal with locks, messages or nodes themselves.
// Large values are processed in chunks, so that no single step keeps a shard busy for long; see saga.ChunkLimits.
//
// Many steps are internal commands, whose names start with "~" and which clients cannot call. Most are defined under
// shard/types. A step's Cmd selects its command, so argument 0 need not hold the name. It is often nil, or whichever
// argument precedes the key in the client's command.
package programs
