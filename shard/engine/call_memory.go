package engine

import "github.com/troupedb/troupe/shard/command"

// maxmemory is checked before a call, which can then create any amount of data, and keeps everything that it replaces
// until it ends. This file limits both. See docs/internals/budgets.md.

const (
	// minCallAllowance is the least result of CallAllowance.
	minCallAllowance = 64 << 20
	// smallBranchBytes is the growth up to which a branch is never refused, and the step in which it is reported.
	smallBranchBytes = 128 << 10
	// lockBytes and eventBytes estimate the memory of a lock, and of a keyspace event without its names.
	lockBytes  = 256
	eventBytes = 128
	// deletionBytes is what a deletion may add without being charged, besides its journal. It covers its lock, its
	// event and its part of the log.
	deletionBytes = 768
)

// CallAllowance returns the number of bytes by which the running calls of a node may exceed maxMemory.
func CallAllowance(maxMemory int64) int64 { return max(maxMemory/overshootDivisor, minCallAllowance) }

// HasRoomForCall reports whether the running calls may take n more bytes. They may use whatever is free of maxmemory,
// and their allowance even if the data has already exceeded it.
func (m *Memory) HasRoomForCall(n int64) bool {
	limit := m.limit.Load()
	allowance := CallAllowance(limit)
	return limit == 0 || m.callGrowth.Load()+n <= allowance || m.Used()+m.callOverhead.Load()+n <= limit+allowance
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
func (e *Engine) chargeStep(b *branch, s *SagaStep, before memoryMark) bool {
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
	return !grown || m.node.HasRoomForCall(0) || e.cfg.HasUpstream() || e.cfg.Standby
}
