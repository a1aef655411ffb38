package engine

import (
	"fmt"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// BeginSplit is like BeginExport, but exports only the slots from at onward, without the transaction tables. It panics
// unless both parts have at least one slot.
func (e *Engine) BeginSplit(move uint64, at int) {
	if first, count, _ := e.KS.Params(); at <= first || at >= first+count {
		panic(fmt.Sprintf("engine: cannot split slots %d-%d at %d", first, first+count-1, at))
	}
	e.BeginExport(move)
	e.transfers.export.splitAt = at
	e.transfers.export.scan.StartAt(at)
}

// Narrow ends a split on its parent, which must be sealed. The shard stops serving as in Close, ends its scans, and
// keeps its first count slots. It does not log that it has closed, so its replicas keep their data. They narrow it when
// they apply the record that the following Open logs.
func (e *Engine) Narrow(count int) {
	// The child has every write, and no transaction is divided (splits.md, invariants 2 and 4).
	if invariants.Enabled && (!e.Sealed() || e.KS.Txns.HasPrepared()) {
		panic("engine: the parent of a split is not sealed, or has a prepared transaction")
	}
	e.outbox.appendLog()
	e.EndExport(true)
	e.transfers.endScans()
	e.stopServing()
	e.KS.Narrow(count)
	e.outbox.attach(e.KS)
	e.transfers.origin = changelog.OpenInfo{From: changelog.Retained}
}

// Clear drops the data of a closed shard, including any that is being imported, and gives it the slots
// [first, first+count).
func (e *Engine) Clear(first, count int) {
	if !e.assignment.closed {
		panic("engine: cannot drop the data of an open shard")
	}
	e.AbortImport()
	e.EndExport(true)
	_, _, seed := e.KS.Params()
	ks := e.KS.NewReplacementFor(first, count, seed)
	ks.Advance(e.KS.Now())
	e.installKeyspace(ks)
}
