package stats

import (
	"log/slog"
	"runtime/debug"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/command/acl"
)

// Counters holds the counters reported by INFO. Event loops update them once per iteration.
type Counters struct {
	Connections, Rejected atomic.Uint64
	Commands, Errors      atomic.Uint64
	NetIn, NetOut         atomic.Uint64
	RecoveredPanics       atomic.Uint64
	Blocked, Watching     atomic.Int64 // numbers of clients
	OutputDisconnects     atomic.Uint64
	QueryDisconnects      atomic.Uint64
	EvictedClients        atomic.Uint64
	// Iterations counts the event loop iterations that ran commands. IterationNanos sums their durations from the first
	// command on. Pipelines counts the batches of commands that clients sent together.
	Iterations, IterationNanos, Pipelines atomic.Uint64
	// Denials counts the requests that access control has denied, by reason.
	Denials [acl.DeniedCertificate + 1]atomic.Uint64
	// CommandsRunInline counts the single-key commands that an event loop ran directly on a local shard. It is
	// unrelated to the protocol's inline command syntax. PostedCommands counts those that were posted to the shard's
	// mailbox instead.
	CommandsRunInline, PostedCommands atomic.Uint64
	// CombinedReads counts the reads that needed no request of their own, because they joined an identical one.
	CombinedReads atomic.Uint64
	// CoordinatedSagas counts the sagas that could not run inline and needed a coordinator.
	CoordinatedSagas atomic.Uint64
	// ParkedCalls counts the calls that waited on this node for a lock or a busy shard. ReturnedCalls counts those
	// that this node had delegated, and then had to coordinate itself.
	ParkedCalls, ReturnedCalls atomic.Uint64
	// Spanning counts a sample of the calls whose keys are on several nodes.
	Spanning SpanningCalls
	// Live passes commands and messages to the live views of the console.
	Live LiveTap
	// PartialArgBytes is the number of bytes received so far for large arguments of incomplete commands.
	PartialArgBytes atomic.Int64
	// OverLimitMillis is the total time for which the node has been over maxmemory, and OverLimitStreakMillis is the
	// part since it was last within the limit. The Sampler updates both.
	OverLimitMillis, OverLimitStreakMillis atomic.Uint64

	loops   atomic.Int64 // the number of calls to NewLoop
	threads [MaxThreads]ThreadCounters
}

// Reset implements CONFIG RESETSTAT. It keeps the gauges and the number of recovered panics.
func (c *Counters) Reset() {
	for _, n := range []*atomic.Uint64{
		&c.Connections, &c.Rejected, &c.Commands, &c.Errors, &c.CommandsRunInline, &c.CoordinatedSagas,
		&c.PostedCommands, &c.NetIn, &c.NetOut, &c.OutputDisconnects, &c.QueryDisconnects, &c.EvictedClients,
		&c.Iterations, &c.IterationNanos, &c.Pipelines, &c.OverLimitMillis, &c.OverLimitStreakMillis, &c.CombinedReads,
		&c.ParkedCalls, &c.ReturnedCalls,
	} {
		n.Store(0)
	}
	for i := range c.Denials {
		c.Denials[i].Store(0)
	}
	for i := range c.threads {
		c.threads[i].Reads.Store(0)
		c.threads[i].Writes.Store(0)
	}
}

// RecordPanic logs a recovered panic with its stack trace and counts it for INFO.
func (c *Counters) RecordPanic(p any) {
	slog.Error("command panicked", "panic", p, "stack", string(debug.Stack()))
	c.RecoveredPanics.Add(1)
}
