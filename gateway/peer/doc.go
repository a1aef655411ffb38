// Package peer is a node's streams to the other nodes of its cluster. They carry the whole data path:
// commands on one key and their replies, orders and answers of sagas, parts of shards that move,
// messages of publish/subscribe.
//
// Each event loop has a connection of its own to each peer. It sends all that its sessions forward in
// one turn by one write, and gets the replies, so a forwarded command never changes its goroutine on
// either side. Other goroutines post frames to the stream's loop.
//
// A stream begins with a hello that names the cluster, the node, its process and the command table. A
// connection from elsewhere is refused, counted, and logged at most once a second. When a stream
// breaks, the outcome of its open requests is unknown, and reported as unknown. A request is returned to
// its sender, to be sent again, only if its command cannot write (command.Row.CannotWrite).
package peer
