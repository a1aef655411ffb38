// Package router decides where a client's command runs, and brings its reply back. A command that needs shards takes
// one of these paths:
//
//   - It runs inline, on the client's event loop, if its shards are on this node and idle.
//   - A single-key command is posted to its shard if that is busy, and forwarded to the primary if the shard is on
//     another node. It is retried if the shard moves or fails over in the meantime. Identical reads of a hot key
//     share one forwarded request.
//   - A multi-shard call, a transaction or a blocking command whose keys are all on one other node is delegated to that
//     node, its owner, which completes it; see owner.go. A call that spans nodes may be delegated to the owner of a hot
//     key, so that the calls on that key share batches.
//   - A call whose keys are all on this node is parked if it meets a lock, and then runs inline; see park.go.
//   - Any other call is a saga. The event loop coordinates it, in a batch if possible, unless the call could occupy the
//     loop for too long. Such a call goes to a coordinator actor.
//
// docs/internals/calls.md follows a call through these paths, beginning with choosePath.
//
// Commands that do not run inline are in flight. Those of one client start in waves, each of which takes about one
// round trip. order.go defines which commands may share a wave, and held.go keeps a command that may not until
// the next wave.
//
// The state has three levels: Shared belongs to all clients, a Loop to those of one event loop, and a Router to one
// client. The router knows its client's session only as a Client, which it calls only if a reply must wait.
package router
