// Package transport sends control messages between nodes. Messages are small, and delivery is at most once and in order
// for each peer. Each envelope carries the sender's ID, incarnation, cluster ID and latest catalog epoch. A single
// actor, "control", validates incoming envelopes and dispatches them by kind. A request is a message with a correlation
// ID and a deadline, and its response is another message.
//
// The control actor of another node is addressed by its PID, which the actor system resolves to a peer. A peer is an
// actor.Process that queues envelopes and writes them to one connection, each preceded by its length as a varint. A
// connection carries messages only from the node that opened it. Both sides send an empty envelope as a keepalive.
// Transport.Refused counts rejected input, and Transport.Dropped counts lost messages.
//
// Every connection is authenticated with the cluster secret (see package nodeauth). Connections also use mutual TLS
// (see package certs), except on loopback or if the operator disables encryption.
package transport
