// Package recovery creates recovery points. A recovery point is a consistent cut across the logs of all nodes, to which
// the cluster returns after a power loss. One is created about once a second.
//
// The catalog's leader (see RunLeader) creates a recovery point in three steps:
//   - Probe: it asks all nodes whether they are ready and whether anything has changed.
//   - Hold: each node records its log position and holds back all output that depends on a later one.
//   - Sync: once all nodes are holding, they release their output and make their logs and replicas durable.
//
// As a result, nothing before the cut on one node depends on anything after the cut on another, whether through a saga
// or through a client. The recovery point takes effect when it is committed to the catalog.
//
// Code that is about to delete something that a node would need to return to a recovery point, such as the log before a
// checkpoint, must call Node.AwaitNewPoint first.
package recovery
