// Package coordinator runs a node's shards and the transactions that span them. A transaction is called a saga, but it
// is isolated: it uses two-phase locking and two-phase commit. The protocol logic is in the packages saga, dispatch and
// script. This package contains the actors and drivers that run that logic.
//
// Service assembles the command table, the node's shards (see package shardtable) and the environment of its sagas.
//
// Coordinators runs the calls that cannot run inline. Each saga has a state machine, a saga.Coordinator, and an
// instance that feeds the state machine with nodes' responses, completions of posted functions, and ticks. A
// saga with a short program is driven by its client's event loop (see Driver), where package batch may combine several
// clients' calls into one saga. Any other saga runs as an actor under a supervisor. If a state machine panics, its
// instance recovers and aborts the saga. After maxPanics panics the saga is dropped, and its participants learn the
// outcome from its home.
//
// Responses are routed by saga ID, which contains the coordinator's incarnation. The messages of the commit protocol
// are addressed to shards instead, and routed by the topology.
package coordinator
