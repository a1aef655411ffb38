// Package server builds, starts and stops a Troupe node. It only wires components together; their logic lives in the
// gateway, coordinator and shard packages.
//
// Start with node.go: Node.start lists the steps of the startup in order, and Node.Stop those of the teardown.
// Components receive their dependencies when they are constructed. The exception is the cluster, because a node must
// already answer clients while it joins; see control.Membership.
package server
