package placement

// The thresholds of automatic placement for traffic. docs/internals/placement.md gives the reasons for their values.
const (
	// A cluster is contended from gatherLinkedPerSec and gatherWaitingPercent together, or from gatherLongPercent.
	gatherLinkedPerSec   = 20
	gatherWaitingPercent = 100
	gatherLongPercent    = 30
	// spreadLinkedPerSec is the rate of linked calls that keeps an overloaded hub from spreading.
	spreadLinkedPerSec = 10
	// maxCommandsPerLoop is the rate of other commands, for each event loop of the hub, that prevents gathering.
	maxCommandsPerLoop = 50_000
	// commandsPerLinkedCall is how many commands a linked call is assumed to consist of, as a MULTI with two writes
	// does. They do not count toward maxCommandsPerLoop, because gathering makes them cheaper.
	commandsPerLinkedCall = 4
)

// The durations of automatic placement, in milliseconds.
const (
	contendedTime  = 5000    // in total, before a cluster gathers; see calmDivisor
	overloadedTime = 30_000  // before it spreads for load
	staySparseTime = 600_000 // after it has spread
)

// Mode is the decision of the Policy. The catalog stores it, so that a new leader continues from it.
type Mode uint8

// The modes. A cluster starts in ModeSparse, and returns to it staySparseTime after it has spread.
const (
	ModeSparse Mode = iota
	ModeDense
	ModeSpreadForMemory
	ModeSpreadForLoad
	NumModes
)

// Traffic is what a node, or a whole cluster, has done in the last second.
type Traffic struct {
	CommandsPerSec int64 // from its own clients
	// LinkedPerSec, WaitingPercent and LongPercent are the rates of the counters in saga.LinkedCalls.
	LinkedPerSec, WaitingPercent, LongPercent int64
	// Loops is the number of event loops, and BusyPercent is the part of the time for which they are working. For a
	// cluster, they describe the hub.
	Loops, BusyPercent int64
}

func (t Traffic) isContended() bool {
	return t.LinkedPerSec >= gatherLinkedPerSec && t.WaitingPercent >= gatherWaitingPercent ||
		t.LongPercent >= gatherLongPercent
}

// Observation is the input of a Policy.
type Observation struct {
	Now     int64  // monotonic milliseconds
	Setting string // the setting placement; "" means auto
	Mode    Mode
	Room
	Traffic
	EvictsAllKeys bool // some node has an allkeys eviction policy
	Paused        bool // rebalancing is paused
	Degraded      bool // some shard has a slow member or no responsive primary, so calls wait
	Rebalancing   bool // steps are planned
}

// Policy decides whether a cluster is dense or sparse. Its only state is how long conditions have lasted, so a new
// leader, which starts with the zero value, can only delay a change.
type Policy struct {
	contended                    contention
	overloaded, unlinked, spread streak
}

// calmDivisor is how many milliseconds without contention cancel one with it. Bursts therefore add up if they take more
// than about a tenth of the time.
const calmDivisor = 10

// contention measures for how long a cluster has recently been contended.
type contention struct {
	holds      bool
	observedAt int64
	level      int64 // in milliseconds times calmDivisor
}

// lasts records whether the cluster is contended now, and reports whether it is and has been for contendedTime.
func (c *contention) lasts(holds bool, now int64) bool {
	const full = contendedTime * calmDivisor
	if elapsed := now - c.observedAt; c.holds {
		c.level = min(full, c.level+elapsed*calmDivisor)
	} else {
		c.level = max(0, c.level-elapsed)
	}
	c.holds, c.observedAt = holds, now
	return holds && c.level == full
}

// streak measures how long a condition has held without interruption.
type streak struct {
	holds bool
	since int64
}

// lasts records whether the condition holds now, and reports whether it has held for the duration.
func (s *streak) lasts(holds bool, now, duration int64) bool {
	if holds != s.holds {
		*s = streak{holds, now}
	}
	return holds && now-s.since >= duration
}

// Decide returns the mode that the cluster should have, and why. It should be called several times per second.
func (p *Policy) Decide(o Observation) (Mode, Density) {
	mode, cause := p.decide(o)
	if mode == ModeDense && !o.Fits {
		cause = NoRoom
	}
	return mode, Density{
		Cause: cause, Data: o.Data, Capacity: o.Capacity, CanSpread: o.CanSpread, BusyPercent: o.BusyPercent,
		LinkedPerSec: o.LinkedPerSec, WaitingPercent: max(o.WaitingPercent, o.LongPercent),
	}
}

func (p *Policy) decide(o Observation) (Mode, Cause) {
	contended := p.contended.lasts(o.isContended() && !o.Degraded, o.Now)
	overloaded := p.overloaded.lasts(o.Mode == ModeDense && o.BusyPercent >= OverloadPercent, o.Now, overloadedTime)
	unlinked := p.unlinked.lasts(o.LinkedPerSec < spreadLinkedPerSec, o.Now, overloadedTime)
	hasRested := p.spread.lasts(o.Mode > ModeDense, o.Now, staySparseTime) && !o.Rebalancing
	switch {
	case o.Setting == "dense":
		return ModeDense, SetDense
	case o.Setting == "sparse":
		return ModeSparse, SetSparse
	case o.Mode == ModeSpreadForMemory && !hasRested, o.Mode == ModeDense && o.CanSpread && o.fills(SpreadPercent):
		return ModeSpreadForMemory, SpreadForMemory
	case o.Mode == ModeSpreadForLoad && !hasRested, overloaded && unlinked:
		return ModeSpreadForLoad, SpreadForLoad
	case overloaded:
		return ModeDense, Overloaded
	case o.Mode == ModeDense:
		return ModeDense, Contended
	case !contended:
		return ModeSparse, Uncontended
	}
	return o.gatherIfPossible()
}

// gatherIfPossible returns the decision for a sparse cluster that is contended.
func (o *Observation) gatherIfPossible() (Mode, Cause) {
	switch {
	case o.EvictsAllKeys:
		return ModeSparse, EvictsAllKeys
	case o.fills(GatherPercent) || !o.Fits:
		return ModeSparse, TooLarge
	case o.CommandsPerSec-commandsPerLinkedCall*o.LinkedPerSec >= maxCommandsPerLoop*max(1, o.Loops):
		return ModeSparse, TooBusy
	case o.Paused:
		return ModeSparse, Paused
	}
	return ModeDense, Contended
}
