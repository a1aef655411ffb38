// Package peer manages a node's connections to the other nodes of its cluster. These connections carry forwarded
// commands and their replies, saga requests and responses, shard move data, and pub/sub messages.
//
// Network holds the node-wide state, and each event loop has a Loop with its own connection to every peer. A loop
// batches the commands forwarded in one iteration into a single write, and reads the replies itself, so a forwarded
// command never switches goroutines on either side. Other goroutines post frames to the connection's loop. The dialing
// side of a connection is an outboundConn, and the accepting side is an inboundConn.
//
// After authentication, a connection starts with a hello frame that identifies the cluster, the two nodes and their
// incarnations. If the hello does not match the topology, the connection is refused. Refusals are counted, and logged
// at most once a second. When a connection breaks, the outcome of its in-flight requests is reported as unknown. A
// request is returned to its sender for a retry only if its command cannot write (see command.Spec.CannotWrite).
package peer
