package saga

import (
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// The reply limit applies to a saga's whole reply, to the replies of each round of steps, and to the reply of each
// redis.call. A saga that exceeds the limit is rolled back, so a write whose reply is too large has no effect and is
// reported as failed.

// tooLarge is the panic value that unwinds a program that has exceeded the reply limit.
type tooLarge struct{}

// overLimit is the panic value of Tx.AbortAtLimit.
type overLimit struct{ reason reply.Error }

// AbortAtLimit rolls back the saga, including any transaction or script around the program, and replies with reason,
// which must end with reply.Undone.
func (*Tx) AbortAtLimit(reason reply.Error) { panic(overLimit{reason}) }

// checkReply calls AbortAtLimit if the reply of a command or step says that it has exceeded a limit.
func (t *Tx) checkReply(out []byte) {
	if reason := reply.LimitError(out); reason != "" {
		t.AbortAtLimit(reason)
	}
}

// workingMemory is what a run holds of its node's allowance for calls.
type workingMemory struct {
	program engine.Reservation // see Tx.Reserve
	script  engine.Reservation // the Lua values, as of their last measurement
	output  engine.Reservation // the replies of a transaction so far, and the messages that wait for the commit
}

func (t *Tx) nodeMemory() *engine.Memory { return &t.env.Shards.Memory.Memory }

// Reserve accounts for n bytes that the running program keeps until it returns. It calls AbortAtLimit if the node has
// no room for them.
func (t *Tx) Reserve(n int) {
	r := &t.memory.program
	if !r.Resize(t.nodeMemory(), r.Size()+n) && t.Call.Limits != engine.Unlimited {
		t.AbortAtLimit(reply.ErrCallMemory)
	}
}

// releaseMemory must be called however a run ends.
func (t *Tx) releaseMemory() {
	t.memory.program.Resize(t.nodeMemory(), 0)
	t.memory.output.Resize(t.nodeMemory(), 0)
}

// accountForOutput makes the run's output and its other memory leave less room for each other.
func (r *run) accountForOutput() {
	node, size := r.tx.nodeMemory(), r.tx.deferredBytes
	if len(r.call.Queue) > 0 {
		size += len(r.out.Buf)
	}
	r.tx.memory.output.Resize(node, size) // The result is ignored, because Tx.LimitReply bounds the output.
	node.ShareWithReply(&r.out)
}

// SetLiveBytes implements lua.Account.
func (c *scriptCaller) SetLiveBytes(n int) error {
	node := c.t.nodeMemory()
	if !c.t.memory.script.Resize(node, n) {
		return script.Abort{Reason: reply.ErrCallMemory}
	}
	node.ShareWithReply(c.t.Out)
	return nil
}

// ReplyLimit returns the maximum size of the running program's reply in bytes, or 0 if there is no limit.
func (t *Tx) ReplyLimit() int { return t.env.Shards.Config().ReplyLimit(t.Call.Limits) }

// LimitReply limits the further output of w to ReplyLimit, and to the room that the node has for a reply.
func (t *Tx) LimitReply(w *reply.Writer) {
	w.Limit(t.ReplyLimit())
	if t.nodeMemory().Limited() {
		w.Cap(t.env.Shards.ReplyRoom())
	}
}

// CheckReplyLimit aborts the saga with the error of its limit class if n bytes exceed the reply limit. Programs call it
// before any allocation that a small request could make arbitrarily large.
func (t *Tx) CheckReplyLimit(n int) {
	if limit := t.ReplyLimit(); limit > 0 && n > limit {
		panic(tooLarge{})
	}
}

// checkLimit aborts the saga if w has exceeded its limit. An incomplete reply must never be parsed.
func checkLimit(w *reply.Writer) {
	if w.Exceeded() {
		panic(tooLarge{})
	}
}

// fetchesInput reports whether steps fetch a program's input from distinct keys. Such a round may exceed the reply
// limit, because its replies are no larger than the stored data. BITOP of thirty large bitmaps is an example. Replies
// count as input if they go to the program instead of the client, which is the case if w is the scratch buffer or
// w.Borrowed is set. A call under engine.Probation is never exempt.
func (t *Tx) fetchesInput(steps []Step, w *reply.Writer) bool {
	if w != &t.scratch && w.Borrowed == nil || t.Call.Limits == engine.Probation {
		return false
	}
	seen := make(map[string]bool, len(steps))
	for i := range steps {
		s := &steps[i]
		if s.Key == 0 {
			continue
		}
		if s.Each != nil || seen[string(s.Args[s.Key])] {
			return false
		}
		seen[string(s.Args[s.Key])] = true
	}
	return true
}

// mayExceedLimit reports whether the current round is exempt from the reply limit.
func (c *Coordinator) mayExceedLimit() bool {
	return c.run.plan == nil && c.round.dest != nil && c.run.tx.fetchesInput(c.round.steps, c.round.dest)
}

// limitClass returns the limit class for the current round. It checks for an exemption only if an earlier attempt
// exceeded the limit or there can be no later one, because that is rare and the check allocates.
func (c *Coordinator) limitClass() engine.LimitClass {
	mayBeExempt := c.largeInput || c.run.irreversible
	switch {
	case c.run.loading, c.call.Limits == engine.Unlimited: // A fetch has its own limit; see maxKeysPerFetch.
		return engine.Unlimited
	case mayBeExempt && c.mayExceedLimit():
		return engine.LargeInput
	case c.call.Batch != nil && c.call.Limits == engine.Normal:
		return engine.Batched
	}
	return c.call.Limits
}

// onRoundTooLarge handles an attempt that has aborted because a round exceeded a limit on a node. The call fails,
// unless the round only fetched the program's input, in which case it is retried with that round exempt.
func (c *Coordinator) onRoundTooLarge() {
	switch reason := reply.LimitError(c.attempt.LimitReply()); {
	case reason != "":
		c.fail(reason)
	case c.call.Batch == nil && !c.largeInput && c.mayExceedLimit():
		c.largeInput = true
	case c.largeInput && c.mayExceedLimit():
		c.fail(reply.ErrCallMemory)
	default:
		c.failTooLarge()
	}
}

// failTooLarge aborts the saga without retrying it.
func (c *Coordinator) failTooLarge() { c.fail(c.call.Limits.LimitError()) }

// noteFailedNodes switches the call to the limit class engine.Probation if a node failed after receiving steps
// from the last attempt, because those steps may have caused the failure. The calls of a batch keep that class when
// they run separately.
func (c *Coordinator) noteFailedNodes() {
	if !c.attempt.MayHaveCrashedNode() {
		return
	}
	c.call.Limits = engine.Probation
	if batch := c.call.Batch; batch != nil {
		for i := range batch.Calls {
			batch.Calls[i].Limits = engine.Probation
		}
	}
}
