// Package server builds, starts and stops a Troupe node. It only wires components together; their logic lives in the
// gateway, coordinator and shard packages.
//
// Start with node.go: Node.start lists the steps of the startup in order, and Node.Stop those of the teardown.
package server
