// Package coordinator runs a node's shards and the transactions (sagas) that span them. The protocol logic is in the
// packages saga, participant and script. This package contains the actors and drivers around it.
//
// Node owns the shards. It opens and closes them as the topology changes, using the RecoveredState from a restart, a
// failover or a switchover.
//
// Coordinators runs the calls that cannot run inline. Each saga has an instance, which feeds its state machine, a
// saga.Coordinator, with participants' responses, completions of posted functions, and ticks. A saga with a short
// program is driven by its client's event loop (see Driver), where a Batcher may combine the calls of several clients
// into one saga. Any other saga runs as an actor under a supervisor. If a state machine panics, its instance recovers
// and aborts the saga. After maxPanics panics, the participants are left to decide among themselves.
//
// Responses are routed by saga ID, which contains the incarnation of the coordinator. A participant that responds after
// its saga has ended is told the outcome.
package coordinator
