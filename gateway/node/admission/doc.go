// Package admission decides whether a node may accept a connection or run a command right now. The same decisions apply
// to the node's own clients and to the commands that peers forward.
//
//   - Controller holds the Limits, and what the node knows about memory, disks and replicas across the cluster.
//   - Lease tells whether the node may serve its shards at all.
//   - Loading holds clients off while the node is starting.
//
// All types are safe for concurrent use.
package admission
