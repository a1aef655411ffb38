package shard

import (
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// View lets the holder of a shard's lock inspect the shard without running a command. It ignores the key locks of
// sagas, and is valid until the shard is unlocked.
type View struct{ h *Handle }

// View returns a view of the shard. The caller must hold the shard's lock.
func (h *Handle) View() View { return View{h} }

// Index returns the shard's number.
func (v View) Index() int { return v.h.Index }

// Closed reports whether this node does not serve the shard.
func (v View) Closed() bool { return v.h.lockedEngine().Closed() }

// KeyCount returns the number of keys in a database.
func (v View) KeyCount(db int) int { return v.h.lockedEngine().KS.Len(db) }

// Random returns the next number from the shard's random number generator.
func (v View) Random() uint64 { return v.h.lockedEngine().Random() }

// AddStatsTo adds the shard's current statistics to sum.
func (v View) AddStatsTo(sum *admin.Stats) { sum.AddEngine(v.h.lockedEngine()) }

// WriteKeys writes the names of the keys in db that match pattern as bulk strings, and returns how many it wrote.
func (v View) WriteKeys(w *reply.Writer, db int, pattern []byte) int {
	return v.h.lockedEngine().WriteKeys(w, db, pattern)
}

// KeyInfo describes a key for View.Scan.
type KeyInfo struct {
	Name      []byte // valid only during the call that receives it
	Bytes     int64  // estimated memory use
	HasExpiry bool
}

// Scan calls visit for about count keys of db, starting at cursor, and returns the next cursor. See
// keyspace.Keyspace.Scan for the cursor semantics.
func (v View) Scan(db int, cursor uint64, count int, visit func(KeyInfo)) (next uint64) {
	ks := v.h.lockedEngine().KS
	return ks.Scan(db, cursor, count, func(r data.Ref) {
		visit(KeyInfo{
			Name: ks.Arena.Key(r), Bytes: ks.MemBytes(r) + data.TableBytes, HasExpiry: ks.Arena.Expiry(r) != 0,
		})
	})
}

// TryVisit calls f on the shard, using the calling goroutine, and reports whether it did. It does nothing if the shard
// is still busy after TryLockWait. f must not change the shard's keys.
func (h *Handle) TryVisit(f func()) (ran bool) {
	if !h.TryLockWait() {
		return false
	}
	defer h.Unlock()
	f()
	return true
}

// Visit is like TryVisit, but blocks until the shard is free. If f panics, Visit returns.
func (h *Handle) Visit(f func()) { h.call(func(*engine.Engine) { f() }) }
