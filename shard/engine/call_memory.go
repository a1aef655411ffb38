package engine

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// maxmemory is checked before a call, which can then create any amount of data, and keeps everything that it replaces
// until it ends. This file limits both. See docs/internals/budgets.md.

const (
	// minCallAllowance is the least result of CallAllowance.
	minCallAllowance = 64 << 20
	// fixedOverhead is the part of a node's headroom that the program and the replication backlog take at any size.
	fixedOverhead = 64 << 20
	// smallBranchBytes is the growth up to which a branch is never refused, and the step in which it is reported.
	smallBranchBytes = 128 << 10
	// lockBytes and eventBytes estimate the memory of a lock, and of a keyspace event without its names.
	lockBytes  = 256
	eventBytes = 128
	// deletionBytes is what a deletion may add without being charged, besides its journal. It covers its lock, its
	// event and its part of the log.
	deletionBytes = 768
	// ordinaryBytes is the working memory, and the reply, that a call may have regardless of other calls.
	ordinaryBytes = 8 << 20
	// BufferCopies is the memory that a growing buffer needs for each of its bytes, because growing copies it.
	BufferCopies = 2
	// replyCopies is the number of copies of a reply that can exist on one node at the same time.
	replyCopies = 3
	// MinMessageBytes is the size that a reply, or a request that stores a string, may have however full the node is.
	MinMessageBytes = 32 << 20
)

// CallAllowance returns the number of bytes by which the running calls of a node may exceed maxMemory.
func CallAllowance(maxMemory int64) int64 {
	return max(maxMemory/overshootDivisor-fixedOverhead, minCallAllowance)
}

// callRoom returns how many more bytes the running calls may take, which can be negative. They may use whatever is free
// of maxmemory, and their allowance even if the data has already exceeded it.
func (m *Memory) callRoom() int64 {
	limit := m.Limit()
	if limit == 0 {
		return math.MaxInt
	}
	return CallAllowance(limit) + max(-m.callGrowth.Load(), min(limit, math.MaxInt/2)-m.Used()-m.callOverhead.Load())
}

// HasRoomForCall reports whether the running calls may take n more bytes.
func (m *Memory) HasRoomForCall(n int64) bool { return n <= m.callRoom() }

// bufferRoom returns the number of bytes by which a call may extend a buffer.
func (m *Memory) bufferRoom() int { return int(max(m.callRoom()/BufferCopies, ordinaryBytes)) }

// ReplyRoom returns the size in bytes of the largest reply for which the node has memory. Unlike Config.ReplyLimit, it
// also applies to a single value.
func (m *Memory) ReplyRoom(cfg *Config) int {
	room := int(max(m.callRoom()/replyCopies, MinMessageBytes))
	if limit := m.Limit(); limit > 0 { // By default, a client with a larger reply would be disconnected.
		room = min(room, int(CallAllowance(limit)))
	}
	if cfg != nil && cfg.MaxReplyIsSet {
		return max(room, cfg.MaxReply)
	}
	return room
}

// ShareWithReply lowers the limit of w to the room that is left, once the running calls have used half of their
// allowance. A call could otherwise take all of the allowance and a reply of the maximum size as well.
func (m *Memory) ShareWithReply(w *reply.Writer) {
	if limit := m.Limit(); limit > 0 && m.callGrowth.Load() > CallAllowance(limit)/2 {
		w.Tighten(m.bufferRoom())
	}
}

// Reservation is working memory that counts toward the allowance for calls, apart from its first ordinaryBytes. Its
// owner must eventually resize it to 0.
type Reservation struct{ size int }

// Size returns the reserved bytes.
func (r *Reservation) Size() int { return r.size }

// Resize sets the size in bytes. It returns false if the reservation has grown beyond the node's room.
func (r *Reservation) Resize(node *Memory, size int) bool {
	change := int64(max(size, ordinaryBytes) - max(r.size, ordinaryBytes))
	r.size = size
	return change == 0 || node.addWorkingMemory(change)
}

func (m *Memory) addWorkingMemory(n int64) (fits bool) {
	m.callOverhead.Add(n)
	m.callGrowth.Add(n)
	return n < 0 || m.HasRoomForCall(0)
}

// Reserve is Reservation.Resize for a command. The commands of an upstream server or an archive are never refused.
func (c *Ctx) Reserve(r *Reservation, size int) bool {
	node := c.engine.memory.node
	return node == nil || r.Resize(node, size) || c.Cfg.HasUpstream() || c.Cfg.Standby
}

// BufferRoom returns the number of bytes by which a command may extend a buffer whose final size it cannot predict.
func (c *Ctx) BufferRoom() int {
	if !c.engine.memory.limited {
		return math.MaxInt / BufferCopies
	}
	return c.engine.memory.node.bufferRoom()
}

// replyRoom is Memory.ReplyRoom for the engine's node.
func (e *Engine) replyRoom() int {
	if !e.memory.limited {
		return math.MaxInt
	}
	return e.memory.node.ReplyRoom(e.cfg)
}

// replyLimit returns the limit on the replies of a command or a round in bytes, or 0 for no limit.
func (e *Engine) replyLimit(class LimitClass) int {
	if class == LargeInput && e.memory.limited {
		return e.replyRoom()
	}
	return e.cfg.ReplyLimit(class)
}

// limitReply limits the further output of w.
func (e *Engine) limitReply(w *reply.Writer, class LimitClass) {
	w.Limit(e.replyLimit(class))
	if e.memory.limited {
		w.Cap(e.replyRoom())
	}
}

// admitLateReply counts a reply of n bytes in t.LateReplyBytes, and reports whether the round can still be within its
// limit, which it may exceed by one value.
func (e *Engine) admitLateReply(t *Task, n int) bool {
	limit := e.replyLimit(t.Limits)
	if t.LateReplyBytes == nil || t.DiscardReplies || limit == 0 {
		return true
	}
	return t.LateReplyBytes.Add(int64(min(n, limit))) <= int64(min(2*limit, e.replyRoom()))
}

// branchMemory accounts for the memory of a branch, in bytes.
type branchMemory struct {
	locksAndEvents int
	measured       int // the journal, the log, the locks and the events after the last step
	// overhead is the part of measured that has been charged, and growth also includes the change in the data.
	overhead, growth                 int64
	reportedOverhead, reportedGrowth int64

	node *Memory // nil until something has been reported
}

// report updates the node's totals.
func (m *branchMemory) report() {
	m.node.callOverhead.Add(m.overhead - m.reportedOverhead)
	m.node.callGrowth.Add(m.growth - m.reportedGrowth)
	m.reportedOverhead, m.reportedGrowth = m.overhead, m.growth
}

// release removes a branch that is ending from the node's totals.
func (m *branchMemory) release() {
	if m.node != nil {
		m.overhead, m.growth = 0, 0
		m.report()
	}
}

// memoryMark is the footprint of a shard, and the size of a branch's journal, before a step.
type memoryMark struct{ data, journal int64 }

func (e *Engine) markMemory(b *branch) memoryMark {
	if !e.memory.limited {
		return memoryMark{}
	}
	return memoryMark{e.KS.Arena.Footprint(), int64(b.journal.Size())}
}

// chargeStep accounts for a step that has run, and reports whether its call may continue. Deleting costs nothing,
// because a full node could otherwise not be emptied. The writes of an upstream server or an archive are never refused.
// replied is the size of the round's earlier replies.
func (e *Engine) chargeStep(b *branch, s *SagaStep, before memoryMark, replied int) bool {
	m, after := &b.memory, e.markMemory(b)
	held := int(after.journal) + b.logged.Size() + m.locksAndEvents
	data, overhead := after.data-before.data, int64(held-m.measured)
	if data < 0 && s.Cmd.Flags&command.DenyOOM == 0 {
		journaled := after.journal - before.journal
		overhead = min(journaled, -data) + max(overhead-journaled-deletionBytes, 0)
	}
	m.measured, m.overhead, m.growth = held, m.overhead+overhead, m.growth+overhead+data
	grown := m.growth-m.reportedGrowth >= smallBranchBytes
	if !grown && m.overhead-m.reportedOverhead < smallBranchBytes {
		return true
	}
	m.node = e.memory.node
	m.report()
	e.reportMemory(1)
	return !grown || m.node.HasRoomForCall(int64(replied)) || e.cfg.HasUpstream() || e.cfg.Standby
}
