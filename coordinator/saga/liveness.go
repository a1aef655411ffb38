package saga

import "github.com/troupedb/troupe/actors/topology"

// Liveness gives a node's coordinators the clocks and the lease with which they judge whether their locks may have been
// lost.
type Liveness struct {
	// Clock returns a monotonic time in milliseconds. If it is nil, coordinators never confirm their locks.
	Clock func() int64
	// Wall returns the wall-clock time in Unix milliseconds. If it is nil, no time passes during a call.
	Wall func() int64
	// Fenced reports whether the node has no lease, in which case its shards may have been failed over. If it is nil,
	// the node is never fenced.
	Fenced func() bool
}

// commitEnv implements commit.Env.
type commitEnv struct{ env *Env }

func (e commitEnv) Topology() *topology.Topology { return e.env.Topology.Load() }
func (e commitEnv) Elapsed() int64               { return readClock(e.env.Liveness.Clock) }
func (e commitEnv) UnixMilli() int64             { return readClock(e.env.Liveness.Wall) }
func (e commitEnv) Fenced() bool                 { return e.env.Liveness.Fenced != nil && e.env.Liveness.Fenced() }

// readClock returns the time of a clock, or 0 if the clock is nil.
func readClock(clock func() int64) int64 {
	if clock == nil {
		return 0
	}
	return clock()
}
