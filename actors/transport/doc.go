// Package transport sends control messages between nodes over Proto.Actor's remote. They are small, arrive in
// order from each peer, may be lost, and never arrive twice. An envelope has the sender's identity, incarnation and
// cluster, and the epoch that it knows. One actor, "control", receives the envelopes, checks them, and calls the
// handlers of their kinds. A request is a message with a correlation id and a deadline, and its answer another one.
//
// Proto.Actor's remote trusts every connection and hides failures. So it is guarded on both sides: gate checks
// connections before gRPC, inbound checks frames before Proto.Actor, and outbound sees failed connections before
// Proto.Actor waits for them. Refused counts what was not allowed, Dropped what was lost.
//
// A request and its answer of 128 bytes take about 0.1 ms and 100 allocations on both nodes, on loopback. That is
// enough for control, and too much for the data path.
//
// Every connection proves the cluster secret (package auth). It also uses mutual TLS 1.3 (TLS, MakeAuthority,
// MakeCertificate), except on loopback or where the operator waives encryption.
package transport
