// Package pubsub implements publish/subscribe, keyspace events and MONITOR. Each node has one Hub, which tracks
// subscriptions and delivers messages from any event loop on any node.
//
// A message is encoded once. Publishing appends it to the queue of each subscriber, counts its bytes, and wakes the
// subscriber's event loop at most once per iteration. That loop then writes the queue to the connection. A publisher
// therefore never waits for a slow subscriber; it disconnects a subscriber that exceeds client-output-buffer-limit.
// Messages from one publisher stay in order. So do messages from different publishers on the same node, if one
// publishes after the other has received its reply.
//
// Shards emit keyspace events while they execute commands. The events are queued and then published, either by a
// goroutine that runs until the queue is empty, or by the next command that publishes or subscribes. That command is
// therefore ordered after them.
//
// # Other nodes
//
// Each node knows the subscriber counts of every other node. PUBLISH and PUBSUB can therefore reply without querying
// peers, and a message is sent once to each node that has subscribers for it. Changes are sent to each peer as interest
// updates, one at a time, and each update is acknowledged. The full set is sent again after a lost update or a
// reconnection, or when the peer has lost its state. A peer whose subscriptions are not yet known receives every
// message.
//
// The reply to a subscribe or unsubscribe command is held, without blocking the event loop, until all responsive peers
// know of the change. The change thus applies to every message published after the reply, on any node. Inside a
// transaction the reply is not held, because the other replies of EXEC cannot wait. The change then takes effect
// immediately on this node, and one round trip later on the others.
//
// Messages travel on the peer connection of the publisher's event loop. Messages from one publisher arrive in order,
// but are dropped if the connection breaks or the peer falls far behind. Events from one shard also arrive in order.
// For subscribers on a third node, there is no ordering between an event and a message from the client that caused it,
// or between messages from two different nodes.
package pubsub
