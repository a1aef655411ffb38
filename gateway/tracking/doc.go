// Package tracking is a node's part of client-side caching: it tells clients which of the keys that they keep copies of
// have changed (CLIENT TRACKING).
//
// Shards remember which clients have read a key since its last change (engine.Tracking), whichever nodes these are
// connected to, and say here what has changed. It goes to the node of each client, which puts it behind all replies that
// are on their way to the client. So no client keeps a value that is older than what it was told last.
//
// # None is missing
//
// What a node tells another one is acknowledged. Where that fails, as a stream breaks, the other one's clients have to
// forget all copies, and so they have as soon as their own node cannot reach the other. A shard that leaves its node makes
// the readers of its keys forget them, as does one that has more readers than it may remember.
//
// # The order
//
// What a command of another node changes rides back with its reply (peer.Riders). So, as in Redis, clients of the writer's
// node hear of it before the reply to any later command. Where a shard was busy, and at other nodes, it may come after that.
//
// # All keys with a prefix
//
// Clients in the mode BCAST are told of every change of certain keys. Each node knows the prefixes that the clients of each
// other one have asked for; CLIENT TRACKING is answered when all have learnt of them.
package tracking
