package saga

import (
	"fmt"
	"slices"
)

// phase is the state of a coordinator. The order of the values matters: a phase below committing means that the attempt
// has not begun to commit or abort.
type phase uint8

const (
	idle             phase = iota
	running                // The program is running.
	concluding             // The program has finished, and the participants are preparing.
	committing             // All participants prepared and are being told to commit.
	aborting               // The participants are being told to abort, before a retry or a failure.
	awaitingTopology       // The retry waits for a newer topology.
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
		// The saga is wounded while waiting, a shard has moved, a participant has failed, or the program must run in
		// another mode.
		aborting,
		committing, // The participants lost contact with this node and committed on their own.
	},
	concluding: {
		committing, // All participants have prepared, or have committed on their own.
		ended,      // Nothing was written, so there is nothing to decide.
		aborting,   // The causes are the same as in the running phase.
	},
	committing: {
		ended, // All participants know the outcome.
	},
	aborting: {
		running,          // All participants have rolled back, and the next attempt starts.
		awaitingTopology, // All have rolled back, but the topology that misrouted this attempt is still the latest.
		ended,            // The call has failed or continues elsewhere.
		committing,       // The participants had already committed on their own.
		aborting,         // The coordinator panicked and resends the abort.
	},
	awaitingTopology: {
		running,    // A tick starts the next attempt.
		ended,      // The node has lost its lease.
		committing, // A late response shows that the participants committed on their own.
	},
}

// to moves to the next phase. It panics on an illegal transition, which indicates a bug.
func (p *phase) to(next phase) {
	if !slices.Contains(transitions[*p], next) {
		panic(fmt.Sprintf("saga: illegal transition from phase %d to %d", *p, next))
	}
	*p = next
}
