// Package leave is a node's side of leaving a cluster, as a pure state machine. The Machine marks the node as leaving,
// waits until its shards and its vote have moved to other members, and then removes it. It gives up if that cannot
// succeed. An actor in package cluster carries out its operations.
package leave
