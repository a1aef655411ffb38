package commit

import (
	"fmt"
	"slices"
)

// state is the state of an Attempt.
type state uint8

const (
	ended      state = iota // The attempt has ended or has not started.
	active                  // The caller is choosing the next steps.
	running                 // The nodes are running a round.
	beginning               // A shard has been asked to be the home and to issue a transaction ID.
	preparing               // The nodes are running the final round, in which they vote if there is an ID.
	ready                   // All steps have run and all votes are yes. The caller commits or aborts.
	deciding                // The home has been asked to store the decision.
	committing              // The attempt has committed, and the nodes are being told.
	releasing               // The attempt has only read, and the nodes are being told to release its locks.
	stopping                // The attempt has aborted, and the caller does not know yet.
	aborting                // The nodes are being told to roll back.
	givingUp                // The home has not responded, so the outcome is unknown.
	numStates
)

func (s state) String() string {
	return [numStates]string{
		"ended", "active", "running", "beginning", "preparing", "ready", "deciding", "committing", "releasing",
		"stopping", "aborting", "giving up",
	}[s]
}

// mayAbort reports whether the coordinator may still abort the attempt on its own.
func (s state) mayAbort() bool { return active <= s && s <= ready }

// transitions lists the legal changes of state and their causes. In addition, every state for which mayAbort is true
// can change to stopping.
var transitions = [numStates][]state{
	active: {
		running,   // Run
		beginning, // Prepare, if the attempt writes and involves another node
		preparing, // Prepare, if there are final steps or the locks must be confirmed
		ready,     // Prepare, otherwise
	},
	running:   {active},    // All nodes have responded.
	beginning: {preparing}, // The home has issued an ID.
	preparing: {ready},     // All nodes have responded.
	ready: {
		deciding,   // Commit, if the shards have voted
		committing, // Commit, if all shards are on this node, where one log record commits the attempt
		releasing,  // Commit, if nothing was written
	},
	deciding: {
		committing, // The home has stored the decision.
		stopping,   // The home has refused, or the request was never sent.
		givingUp,   // The home is unreachable or silent, this node has lost its lease, or the caller has panicked.
	},
	committing: {ended}, // From here on, the home is responsible for the participants.
	releasing:  {ended},
	stopping:   {aborting},
	aborting: {
		ended,    // Every node has rolled back or has become unavailable.
		stopping, // The caller has panicked, so the abort is repeated.
	},
	givingUp: {ended},
}

// moveTo changes the state. It panics on an illegal transition, which indicates a bug.
func (a *Attempt) moveTo(next state) {
	if !slices.Contains(transitions[a.state], next) && !(next == stopping && a.state.mayAbort()) {
		panic(fmt.Sprintf("commit: illegal transition from %v to %v", a.state, next))
	}
	a.state = next
}
