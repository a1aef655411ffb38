// Package engine executes commands on one shard. An Engine is a deterministic state machine without goroutines, clocks
// or sockets: a request goes in, and a reply and effects come out. Time arrives with each request, and random numbers
// come from a seed. Keyspace events leave through the Effects interface, and saga responses through the Coordinators
// interface. The data type packages (str, list, hash, set, zset and others) provide the command handlers and their
// specs.
//
// Every engine command works either on exactly one key (Ctx.Key) or on the whole shard. A multi-key command is a
// program in the coordinator that runs engine commands as its steps. This is how commands, transactions and scripts
// span shards.
//
// Such a program runs as a saga: an isolated transaction that uses two-phase locking and, across nodes, two-phase
// commit. An inline saga holds the mailbox locks of all its shards and calls Step directly. A message-based saga sends
// each shard a Task and holds key locks until it commits or aborts.
package engine
