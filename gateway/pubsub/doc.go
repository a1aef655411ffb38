// Package pubsub implements publish/subscribe, keyspace events and MONITOR. Each node has one Hub, which tracks
// subscriptions and delivers messages from any event loop on any node.
//
// A message is encoded once. Publishing appends it to each subscriber's queue and wakes the subscriber's event loop, at
// most once per iteration. That loop then writes the queue to the connection. A publisher therefore never waits for a
// slow subscriber. A subscriber that exceeds client-output-buffer-limit is disconnected instead.
//
// Messages from one publisher stay in order. Messages from two publishers also stay in order, provided that the second
// publishes after the first has received its reply. A transaction or script whose keys are on one node publishes there
// before it releases its locks, so the messages of such calls on one key are in the order of their commits.
//
// Shards emit keyspace events while they execute commands. The events are queued, and a background goroutine publishes
// them. A command that publishes or subscribes flushes the queue first, so it is ordered after all earlier events.
//
// # Other nodes
//
// Each node knows the subscriber counts of every other node. PUBLISH and PUBSUB can therefore reply without querying
// peers, and a message is sent once to each node that has subscribers for it.
//
// A node sends changes in its subscriber counts to each peer as interest updates. It waits for each update to be
// acknowledged before it sends the next. It resends all counts after a lost update or a reconnection, or when the peer
// has lost its state. Until a node knows a peer's subscriptions, it sends that peer every message.
//
// The reply to a subscribe or unsubscribe command is held, without blocking the event loop, until all responsive peers
// have acknowledged the change. The change thus applies to every message published after the reply, on any node.
//
// A node queues its messages for each peer in an outbox, which resends them if a connection breaks. A publisher's
// replies are held until the peers have acknowledged its messages. That orders them before anything that is published
// after the reply, and it keeps a publisher from sending faster than the peers receive.
//
// No client waits for keyspace events or MONITOR lines. Those of one node arrive in order, but those of different nodes
// can overtake each other. If they overflow an outbox, the subscribers that miss them are disconnected.
package pubsub
