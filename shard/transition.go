package shard

import (
	"errors"
	"fmt"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Transition opens or closes a shard whose assignment has changed. To open a closed shard, choose its data with Adopt,
// FinishImport or Clear, and then call Open.
type Transition struct{ e *engine.Engine }

// Reassign posts a message that calls decide on the shard. No command runs between the steps that decide takes. The
// Transition is valid only during the call.
func (h *Handle) Reassign(decide func(Transition)) {
	h.send(func(e *engine.Engine) { decide(Transition{e}) })
}

// Serves reports whether the shard is open under the given epoch.
func (t Transition) Serves(epoch uint64) bool { return !t.e.Closed() && t.e.Epoch() == epoch }

// Adopt makes ks the shard's data, and restores the transactions that were prepared on it. The shard owns ks even if
// that fails. See engine.Engine.Adopt for base and now.
func (t Transition) Adopt(ks *keyspace.Keyspace, base topology.Base, now int64) error {
	t.e.Adopt(ks, base, now)
	return t.e.RestorePrepared()
}

// HasImported reports whether the shard has received all data of the given move. Move 0 means no move.
func (t Transition) HasImported(move uint64) bool { return t.importing(move) && t.e.ImportComplete() }

// ImportedBytes returns how much data the current import has received.
func (t Transition) ImportedBytes() int64 { return t.e.ImportProgress().Bytes }

// FinishImport makes the imported data the shard's data, and restores the transactions that were prepared on it.
// HasImported must be true. now is in Unix milliseconds.
func (t Transition) FinishImport(now int64) error {
	t.e.EndExport(true)
	if err := t.e.EndImport(now); err != nil {
		panic("shard: cannot finish a complete import: " + err.Error())
	}
	return t.e.RestorePrepared()
}

// AbortImport drops the data that the shard has received for the given move, if any.
func (t Transition) AbortImport(move uint64) {
	if t.importing(move) {
		t.e.AbortImport()
	}
}

func (t Transition) importing(move uint64) bool { return move != 0 && t.e.Importing(move) }

// Clear drops the data of a closed shard, including any that is being imported, and gives it the slots
// [first, first+count).
func (t Transition) Clear(first, count int) { t.e.Clear(first, count) }

// WasSplit reports whether the shard is the parent of a split that leaves it count slots under the given epoch: it is
// open under the previous epoch and has more slots than that.
func (t Transition) WasSplit(epoch uint64, count int) bool {
	_, slots, _ := t.e.KS.Params()
	return t.Serves(epoch-1) && slots > count
}

// Narrow stops the sealed parent of a split from serving, and drops all but its first count slots. Open must follow.
// Clients are affected as by Close, but replicas keep their data; see engine.Engine.Narrow.
func (t Transition) Narrow(count int) { t.e.Narrow(count) }

// Open makes the shard serve its data under the given epoch.
func (t Transition) Open(epoch uint64) {
	t.e.PublishSize()
	t.e.Open(epoch)
}

// ErrNewerKeyPatterns means that a shard holds keys under key patterns that the catalog does not know, which is
// possible only if the catalog was recovered from an earlier state.
var ErrNewerKeyPatterns = errors.New("the shard holds keys under key patterns that the catalog has lost")

// OpenUnder is like Open, but also gives the shard the cluster's key patterns. If the data is from before their last
// change, it may hold keys that had to be removed to allow that change. OpenUnder removes them again, because no
// command could find them, and returns their number. The shard stays closed if there is an error.
func (t Transition) OpenUnder(epoch uint64, patterns *topology.KeyPatterns) (removed int, err error) {
	ks := t.e.KS
	stale := ks.KeysChangingSlot(patterns)
	if len(stale) > 0 && ks.KeyPatterns().Version() >= patterns.Version() {
		return 0, ErrNewerKeyPatterns
	}
	t.Open(epoch)
	for i := range stale {
		ks.Remove(&stale[i], ks.PeekIncludingExpired(&stale[i]))
	}
	t.SetKeyPatterns(patterns)
	return len(stale), nil
}

// AssertMatches checks, if the build has the invariants tag, that a shard that has just opened has the given slots
// (splits.md, invariant 5) and key patterns (key-patterns.md, invariant 4), wherever its data has come from. A shard
// that is sealed may take the patterns later.
func (t Transition) AssertMatches(slots *topology.Slots, shard int) {
	if !invariants.Enabled {
		return
	}
	first, count, _ := t.e.KS.Params()
	if wantFirst, wantCount := slots.Range(shard); first != wantFirst || count != wantCount {
		panic(fmt.Sprintf("shard %d opens with %d slots from %d, instead of %d from %d",
			shard, count, first, wantCount, wantFirst))
	}
	if got, want := t.e.KS.KeyPatterns().Encode(), slots.KeyPatterns().Encode(); got != want && !t.e.Sealed() {
		panic(fmt.Sprintf("shard %d opens with the key patterns %q, instead of %q", shard, got, want))
	}
}

// SetKeyPatterns changes the key patterns of a shard that has been open since its last patterns were set.
func (t Transition) SetKeyPatterns(patterns *topology.KeyPatterns) { t.e.SetKeyPatterns(patterns) }

// Close stops the shard from serving, if it is open. It keeps its data.
func (t Transition) Close() {
	if !t.e.Closed() {
		t.e.Close()
	}
}

// Release closes an open shard and frees its data incrementally. A closed shard is left as it is.
func (t Transition) Release() {
	if !t.e.Closed() {
		t.e.Close()
		t.e.EndExport(false)
	}
}

// HandOff closes a shard that has been switched over at base, and returns its data, which the caller then owns. The
// result is nil if the shard is already closed.
func (t Transition) HandOff(base topology.Base) *keyspace.Keyspace {
	if t.e.Closed() {
		return nil
	}
	t.e.CloseAt(base)
	ks := t.e.DetachKeyspace()
	t.e.EndExport(false)
	return ks
}

// LogClosed records in the node's log that the shard has left this node. It is needed for a shard that only a previous
// incarnation had opened, because Close and Release log nothing for a closed shard. Unless base is zero, the node keeps
// the data as a copy with that label.
func (t Transition) LogClosed(base topology.Base) {
	if log := t.e.Changelog(); log != nil {
		log.LogClosed(base)
	}
}
