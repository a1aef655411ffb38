package saga

import (
	"fmt"
	"slices"
)

// phase is the state of a coordinator. The order of the values matters: before deciding, the coordinator may abort the
// attempt on its own.
type phase uint8

const (
	idle       phase = iota
	running          // The program is running.
	concluding       // The program has finished, and the participants are voting.
	deciding         // All have voted yes, and the home has been asked to store the decision.
	committing       // The attempt has committed, and the participants are being told.
	aborting         // The participants are being told to abort, before a retry or a failure.
	backingOff       // The retry waits for the next tick, which a new topology also triggers.
	ended
)

// transitions lists the legal phase changes and their causes. The only exception is Abandon, which ends the saga from
// any phase.
var transitions = [ended + 1][]phase{
	idle: {
		running, // Start
	},
	running: {
		concluding, // The program has finished.
		// The saga is wounded while waiting, a shard has moved, a node has failed, or the program must run in
		// another mode.
		aborting,
	},
	concluding: {
		deciding,   // All participants have voted yes.
		committing, // All shards are on this node, so one log record commits the saga.
		ended,      // Nothing was written, so there is nothing to decide.
		aborting,   // The causes are the same as in the running phase.
	},
	deciding: {
		committing, // The home has stored the decision.
		aborting,   // The home has refused, or the request was never sent.
		ended,      // The home has not responded, so the outcome is unknown.
	},
	committing: {
		ended, // From here on, the home is responsible for the participants.
	},
	aborting: {
		running,    // All participants have rolled back, and the next attempt starts.
		backingOff, // All have rolled back, but the retry must be delayed and the topology has not changed.
		ended,      // The call has failed or continues elsewhere.
		aborting,   // The coordinator panicked and resends the abort.
	},
	backingOff: {
		running, // A tick starts the next attempt.
		ended,   // The node has lost its lease.
	},
}

// to moves to the next phase. It panics on an illegal transition, which indicates a bug.
func (p *phase) to(next phase) {
	if !slices.Contains(transitions[*p], next) {
		panic(fmt.Sprintf("saga: illegal transition from phase %d to %d", *p, next))
	}
	*p = next
}
