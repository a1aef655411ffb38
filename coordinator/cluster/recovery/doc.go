// Package recovery creates recovery points, about once a second. A recovery point is a consistent cut across the logs
// of all nodes. After a power loss, the cluster rolls back to the latest recovery point.
//
// The catalog's leader (see RunLeader) creates a recovery point in three steps:
//   - Probe: the leader asks all nodes whether they are ready and whether anything has changed.
//   - Hold: each node records its log position and holds back all output that depends on a later position.
//   - Sync: once all nodes are holding, they release their output and make their logs and replicas durable.
//
// As a result, nothing before the cut on one node depends on anything after the cut on another, whether through a
// transaction or through a client. The recovery point takes effect when it is committed to the catalog.
//
// A rollback needs older data, such as the log before a checkpoint. Call Responder.AwaitNewPoint before deleting such
// data.
package recovery
