// Package tracking implements server-assisted client-side caching (CLIENT TRACKING). Each node has one Tracker. When a
// key changes, the Tracker sends an invalidation to the clients that may have cached it.
//
// Each shard records which clients, on any node, have read a key since it last changed (engine.Tracking), and reports
// changes to the Tracker. An invalidation is sent to the client's node, which queues it behind all in-flight replies to
// that client. A client therefore never caches a value that is older than its latest invalidation.
//
// # Reliability
//
// Messages between nodes are acknowledged. If a message is lost, for example because a connection breaks, the receiving
// node tells its clients to invalidate all keys. A node does the same as soon as it cannot reach a peer. A shard sends
// invalidations for its tracked keys when it moves to another node, or when it has more readers than it can track.
//
// # Ordering
//
// Invalidations caused by a forwarded command are piggybacked on its reply (peer.Piggybacker). As in Redis, clients on
// the writer's node therefore receive them before the reply to any later command. The invalidations may arrive later if
// the shard was busy, or if the tracking client is on a different node than the writer.
//
// # Broadcast mode
//
// Clients in BCAST mode are notified of every change to keys with certain prefixes. Each node knows the prefixes that
// are tracked on every other node. CLIENT TRACKING replies once all nodes have acknowledged the new prefixes.
package tracking
