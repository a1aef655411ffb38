// Package dispatch executes the requests of saga coordinators on one node's shards.
//
// A coordinator sends one request to each node, however many of that node's shards are participants in the saga. The
// node's Dispatcher gives each shard its task (engine.Task) and merges the replies. It also passes requests and
// messages of the commit protocol on to the shards that they address.
//
// A Dispatcher keeps its state only in memory, and on its own initiative ends only branches that have not prepared. It
// rolls those back if their coordinator goes silent. Once a shard has prepared, the transaction is part of the shard's
// data and is resolved by package txn, whatever becomes of the Dispatcher.
package dispatch
