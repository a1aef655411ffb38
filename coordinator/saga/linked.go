package saga

import (
	"math/bits"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/command"
)

// LinkedCalls measures how much a node's calls would gain if all shards were on one node. A linked call is a script,
// transaction, list move or blocking command that uses several shards or needs a coordinator. MGET, MSET and DEL are
// not, because caches use them on unrelated keys.
type LinkedCalls struct {
	// Count is the number of linked calls. One counts again for each longCallSteps of its steps.
	Count atomic.Int64
	// WaitingMillis is the total duration of those that have spanned nodes and competed with other calls for a key.
	WaitingMillis atomic.Int64
	// LongMillis is the total duration of those that have spanned nodes and were long.
	LongMillis atomic.Int64
}

// A call is long if it has at least this many steps and rounds. A script that declares its keys has two rounds.
const (
	longCallSteps  = 100
	longCallRounds = 3
)

func mayLink(cmd *command.Info) bool {
	return cmd.Group == command.GroupScripting || cmd.Group == command.GroupTransactions ||
		cmd.Group == command.GroupList || cmd.Flags&command.Blocking != 0
}

// inlineTally counts the linked calls of a Runner.
type inlineTally struct {
	steps     int64 // of the current call
	calls     int64 // not yet added to LinkedCalls.Count
	flushedAt int64 // in Unix milliseconds
}

// countLinked counts a call that has completed. It writes to the counter that all event loops share at most once per
// millisecond.
func (r *Runner) countLinked(call *Call) {
	t, shards := &r.tally, 0
	steps := t.steps
	for _, word := range r.shards {
		shards += bits.OnesCount64(word)
	}
	if t.steps = 0; shards < 2 || !r.env.registry.mayLink[call.Cmd.ID] {
		return
	}
	if t.calls += 1 + steps/longCallSteps; t.flushedAt != call.Now {
		r.env.Linked.Count.Add(t.calls)
		t.calls, t.flushedAt = 0, call.Now
	}
}

// sagaTally is what a Coordinator knows about its cost, over all attempts.
type sagaTally struct {
	steps, rounds int64
	countedUntil  int64 // in Unix milliseconds
}

// eachLinked calls f for each linked call that the saga runs.
func (c *Coordinator) eachLinked(f func(*Call)) {
	mayLink, batch := c.env.registry.mayLink, c.call.Batch
	if batch == nil && mayLink[c.call.Cmd.ID] {
		f(c.call)
	}
	for i := 0; batch != nil && i < len(batch.Calls); i++ {
		if call := &batch.Calls[i]; mayLink[call.Cmd.ID] {
			f(call)
		}
	}
}

// stepsPerCall returns the mean number of steps of the saga's calls.
func (c *Coordinator) stepsPerCall() int64 {
	if c.call.Batch == nil {
		return c.tally.steps
	}
	return c.tally.steps / int64(len(c.call.Batch.Calls))
}

// countCommit counts a saga that has committed.
func (c *Coordinator) countCommit() {
	if c.UsesTwoPhaseCommit() {
		c.env.TwoPhaseCommits.Add(1)
	}
	var calls int64
	c.eachLinked(func(*Call) { calls++ })
	if calls > 0 {
		c.env.Linked.Count.Add(calls * (1 + c.stepsPerCall()/longCallSteps))
		c.countTime()
	}
}

// countTime counts the time since the calls arrived or were last counted, which includes their wait for a batch. All
// calls of a batch on a hot key are waiting for each other. If any other batch meets a lock, that counts for only
// one call, because large batches of unrelated calls often conflict by chance.
func (c *Coordinator) countTime() {
	t, batch := &c.tally, c.call.Batch
	isHot := batch != nil && batch.Hot
	steps := c.stepsPerCall()
	if c.run.useWorkspace && !c.run.independent && !isHot { // A pipeline of scripts on the same keys is like one call.
		steps = t.steps
	}
	isLong := t.rounds >= longCallRounds && steps >= longCallSteps
	if !isHot && !isLong && !c.waited || c.attempt.Nodes() < 2 || c.Replied() {
		return
	}
	var total, longest int64
	now := c.env.Liveness.wallMicros(c.call) / 1000
	c.eachLinked(func(call *Call) {
		elapsed := max(0, now-max(call.Now, t.countedUntil))
		total, longest = total+elapsed, max(longest, elapsed)
	})
	switch t.countedUntil = now; {
	case isLong:
		c.env.Linked.LongMillis.Add(longest)
	case isHot:
		c.env.Linked.WaitingMillis.Add(total)
	default:
		c.env.Linked.WaitingMillis.Add(longest)
	}
}
