// Package transport sends control messages between nodes over Proto.Actor's remote package. Messages are small, and
// delivery is at most once and in order for each peer. Each envelope carries the sender's ID, incarnation, cluster ID
// and latest catalog epoch. A single actor, "control", validates incoming envelopes and dispatches them by kind. A
// request is a message with a correlation ID and a deadline, and its response is another message.
//
// Proto.Actor's remote package trusts every connection and hides failures, so it is wrapped on both sides: connGuard
// checks connections before gRPC sees them, inbound checks frames before Proto.Actor sees them, and outbound detects
// failed connections before Proto.Actor waits on them. Transport.Refused counts rejected input, and Transport.Dropped
// counts lost messages.
//
// On loopback, a 128-byte request and its response take about 0.1 ms and 100 allocations across both nodes. That is
// fine for control traffic, but too expensive for the data path.
//
// Every connection is authenticated with the cluster secret (see package nodeauth). Connections also use mutual TLS
// (see package certs), except on loopback or if the operator disables encryption.
package transport
