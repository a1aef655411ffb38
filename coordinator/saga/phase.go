package saga

import (
	"fmt"
	"slices"
)

// phase is what the participants' next answers are for. Before committing, the program can still be stopped.
type phase uint8

const (
	idle             phase = iota
	running                // the program goes on with them
	concluding             // it has ended: are all participants ready to commit?
	committing             // they were, and are being told
	aborting               // they are being told, and the call is to run again or has failed
	awaitingTopology       // until there is a newer directory
	ended
)

// transitions are all ways from one phase to another, each with its reason. Only Abandon takes another: from anywhere to ended.
var transitions = [ended + 1][]phase{
	idle: {
		running, // Start
	},
	running: {
		concluding, // the program has ended
		aborting,   // it is wounded and waits, a shard has moved, a participant has failed, or the program is to run another way
		committing, // the participants have committed by themselves, as they did not hear from this node
	},
	concluding: {
		committing, // all are prepared, or have committed by themselves
		ended,      // nothing was written, so there is nothing to decide
		aborting,   // as from running
	},
	committing: {
		ended, // all know of it
	},
	aborting: {
		running,          // all have undone it: the next attempt
		awaitingTopology, // the same, but the directory that has misled this attempt is still the newest
		ended,            // the call has failed, or goes on elsewhere
		committing,       // too late: the participants have committed by themselves
		aborting,         // the coordinator has panicked, and tells all again
	},
	awaitingTopology: {
		running,    // a tick
		ended,      // the node has lost its lease
		committing, // a late answer: as from aborting
	},
}

// to goes on to the next phase. It panics if there is no such transition, which is a defect.
func (p *phase) to(next phase) {
	if !slices.Contains(transitions[*p], next) {
		panic(fmt.Sprintf("saga: no transition from phase %d to %d", *p, next))
	}
	*p = next
}
