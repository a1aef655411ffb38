package saga

import (
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// Liveness gives a node's coordinators the clocks and the lease with which they judge whether their locks may have been
// lost.
type Liveness struct {
	// Clock returns a monotonic time in milliseconds. If it is nil, coordinators never confirm their locks.
	Clock func() int64
	// Wall returns the wall-clock time. If it is nil, no time passes during a call.
	Wall func() time.Time
	// Fenced reports whether the node has no lease, in which case its shards may have been failed over. If it is nil,
	// the node is never fenced.
	Fenced func() bool
}

// wallMicros returns the wall-clock time during a call, in Unix microseconds.
func (l *Liveness) wallMicros(call *Call) int64 {
	if l.Wall == nil {
		return call.Now * 1000
	}
	return l.Wall().UnixMicro()
}

// commitEnv implements commit.Env.
type commitEnv struct{ env *Env }

func (e commitEnv) Topology() *topology.Topology { return e.env.Topology.Load() }
func (e commitEnv) Fenced() bool                 { return e.env.Liveness.Fenced != nil && e.env.Liveness.Fenced() }

func (e commitEnv) ReplyRoom() int { return e.env.Shards.ReplyRoom() }

func (e commitEnv) IsSlow(shard int) bool { return e.env.Shards.Get(shard).IsSlow() }

func (e commitEnv) Elapsed() int64 {
	if e.env.Liveness.Clock == nil {
		return 0
	}
	return e.env.Liveness.Clock()
}

func (e commitEnv) UnixMilli() int64 {
	if e.env.Liveness.Wall == nil {
		return 0
	}
	return e.env.Liveness.Wall().UnixMilli()
}
