package engine

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// LimitClass selects the limits under which a request or a round of saga steps runs.
type LimitClass uint8

const (
	// Normal limits the reply to proto-max-reply-len.
	Normal LimitClass = iota
	// Probation is for a request that was in flight at a node that failed. The request may have caused that failure, so
	// it is retried only if it needs little memory and time. Ordinary commands never reach these limits.
	Probation
	// Batched is like Normal for the rounds of a batch. They fail if they are slow, so that the batch is split and its
	// other calls do not wait for the slow one.
	Batched
	// LargeInput is for a round that fetches a program's input. Only the node's room for calls limits its replies.
	LargeInput
	// Unlimited is for steps that copy each value only once. Their replies cannot be larger than the data, so they need
	// no limit. A whole call has this class only if it comes from an upstream server, which has already executed it.
	// Such a call must not be refused.
	Unlimited
)

const (
	// DefaultMaxReply is the reply limit, in bytes, on a node without maxmemory. MinAutoMaxReply is the lower bound for
	// a limit derived from maxmemory.
	DefaultMaxReply = 256 << 20
	MinAutoMaxReply = 64 << 20
	// probationReply limits the reply size in bytes under Probation, which also limits a command to InlineElements.
	probationReply = 1 << 20
)

// ReplyLimit returns the maximum reply size in bytes for class, or 0 for no limit. A nil Config has the default limit.
func (c *Config) ReplyLimit(class LimitClass) int {
	switch {
	case class == Probation:
		return probationReply
	case class == Unlimited, class == LargeInput:
		return 0
	case c == nil || c.MaxReply == 0:
		return DefaultMaxReply
	}
	return c.MaxReply
}

// refusesSlowSteps reports whether a step that exceeds InlineElements fails its saga.
func (c LimitClass) refusesSlowSteps() bool { return c == Probation || c == Batched }

// LimitError returns the error for a request that exceeds the limits of this class.
func (c LimitClass) LimitError() reply.Error {
	if c == Probation {
		return reply.ErrNotRetried
	}
	return reply.ErrTooLarge
}

// runRead runs a read that is not part of a saga. If the reply is too large, it is replaced with an error.
//
// Writes outside sagas are not limited in this way. They have no journal, so they cannot be undone, and dropping the
// reply would lose any data that the write removed. They call Ctx.ReplyFits or Ctx.MayReturn beforehand.
func (e *Engine) runRead(r *Request) {
	out := r.Out
	start, errs := len(out.Buf), out.Errs
	if r.Limits == Probation {
		r.MaxElements = InlineElements
	}
	e.limitReply(out, r.Limits)
	hits, misses := e.KS.Lookups()
	e.run(r)
	if r.Readers > 1 {
		e.KS.RepeatLookups(hits, misses, uint64(r.Readers-1))
	}
	if out.EndLimit() || e.abandoned && r.Limits == Probation {
		out.Buf, out.Errs, e.abandoned = out.Buf[:start], errs, false
		out.Error(r.Limits.LimitError())
	}
}

// runStandalone runs a command that is not part of a saga.
func (e *Engine) runStandalone(r *Request) {
	if r.Cmd.Flags&command.ReadOnly != 0 {
		e.runRead(r)
	} else {
		e.run(r)
	}
}

// ReplyFits reports whether the reply that write produces is within the size limit, and replies with an error if it is
// not. A write command whose reply can repeat a value, or returns parts of a key for which ExceedsReplyRoom is true,
// must call ReplyFits or MayReturn before changing anything.
func (c *Ctx) ReplyFits(write func(*reply.Writer)) bool {
	start := len(c.Out.Buf)
	if c.Out.Limited() {
		return true // the command is part of a saga, which is undone if the reply is too large
	}
	c.engine.limitReply(c.Out, Normal)
	write(c.Out)
	exceeded := c.Out.EndLimit()
	c.Out.Buf = c.Out.Buf[:start]
	if exceeded {
		c.Out.Error(reply.ErrTooLarge)
	}
	return !exceeded
}

// ReplyRoom returns the size in bytes up to which a command may return stored data. The writes of an upstream server
// are never refused.
func (c *Ctx) ReplyRoom() int {
	if c.Cfg.HasUpstream() {
		return math.MaxInt
	}
	return c.engine.replyRoom()
}

// ExceedsReplyRoom reports whether the node lacks the memory to return the whole value in record r, which may be 0.
func (c *Ctx) ExceedsReplyRoom(r data.Ref) bool {
	return c.engine.memory.limited && r != 0 && c.KS.MemBytes(r) > int64(c.ReplyRoom())
}

// MayReturn reports whether the node has the memory for a reply of n bytes, and replies with an error if it
// does not.
func (c *Ctx) MayReturn(n int) bool {
	if n <= MinMessageBytes || n <= c.ReplyRoom() {
		return true
	}
	c.Out.Error(reply.ErrTooLarge)
	return false
}

// Undoable runs the part of a write that may reach a limit after its first change. If change returns false, its changes
// are rolled back. If there are any, its reply must end with reply.Undone, and it must not have called Changed.
func (c *Ctx) Undoable(change func() bool) {
	if c.KS.Journaling() {
		change() // The error rolls back the whole call.
		return
	}
	j, outbox, keep := Scratch[keyspace.Journal](c), &c.engine.outbox, false
	events := len(outbox.events)
	c.KS.SetJournal(j)
	defer func() {
		c.KS.SetJournal(nil)
		if keep {
			c.KS.Commit(j)
			return
		}
		c.KS.Rollback(j)
		outbox.events = outbox.events[:events]
	}()
	keep = change()
}

// uncheckedPadding is the number of zero bytes that a command may add to a string without checking for room.
const uncheckedPadding = 4 << 10

// maxUnaccountedPadding replaces uncheckedPadding in an engine that has neither maxmemory nor a node's ledger.
const maxUnaccountedPadding = 512 << 20

// MayPad reports whether there is enough memory to extend a string by n zero bytes, and replies with an error if there
// is not. The usual maxmemory check before each command is not sufficient, because a 30-byte request can allocate 512
// MB. If maxmemory is set and the engine does not know the node's memory use, as in a script's workspace, all large
// padding is refused. Writes from an upstream server are never refused.
func (c *Ctx) MayPad(n int) bool {
	e := c.engine
	unaccounted := c.Cfg.MaxMemory == 0 && e.memory.node == nil
	if n <= uncheckedPadding || unaccounted && n <= maxUnaccountedPadding || c.Cfg.HasUpstream() {
		return true
	}
	if e.memory.node != nil {
		e.memory.padded = true
		e.reportMemory(1) // earlier commands of the same transaction have not been counted yet
		if e.memory.node.Fits(int64(n + c.KS.JournaledBytes())) {
			return true
		}
		if c.KS.Journaling() {
			c.Out.Error(reply.ErrCallMemory)
			return false
		}
	}
	c.Out.Error(reply.ErrOOM)
	return false
}
