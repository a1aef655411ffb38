package keyspace

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
)

// A keyspace stores the key patterns by which its keys are assigned to slots, and transfers them as an operation. A log
// or a snapshot is therefore always read with the patterns under which it was written.

// KeyPatternsObserver is an Observer that must also know when the key patterns change.
type KeyPatternsObserver interface {
	// KeyPatterns reports that the key patterns are about to be replaced by next.
	KeyPatterns(next *topology.KeyPatterns)
}

// KeyPatterns returns the keyspace's key patterns.
func (ks *Keyspace) KeyPatterns() *topology.KeyPatterns { return ks.patterns }

// SlotOf returns the slot of a key under the keyspace's key patterns.
func (ks *Keyspace) SlotOf(name []byte) uint16 { return slot.Under(ks.patterns, name) }

// Serves reports whether a command may use the key that its sender has assigned to keySlot. The keyspace must cover the
// slot and agree that the key has it, and no changing pattern may apply to the key.
func (ks *Keyspace) Serves(name []byte, keySlot uint16) bool {
	return ks.Covers(keySlot) && (ks.patterns == nil || ks.patternsAgree(name, keySlot))
}

func (ks *Keyspace) patternsAgree(name []byte, keySlot uint16) bool {
	return ks.SlotOf(name) == keySlot && !slot.Applies(ks.patterns.Changing(), name)
}

// ServesName is like Serves for a key whose sender has chosen only the shard.
func (ks *Keyspace) ServesName(name []byte) bool {
	return ks.Covers(ks.SlotOf(name)) && !slot.Applies(ks.patterns.Changing(), name)
}

// ChangesSlot reports whether a key would have another slot under next.
func (ks *Keyspace) ChangesSlot(next *topology.KeyPatterns, name []byte) bool {
	return ks.SlotOf(name) != slot.Under(next, name)
}

// SetKeyPatterns replaces the key patterns. No stored key may change its slot; see KeysChangingSlot. A journal cannot
// undo the replacement.
func (ks *Keyspace) SetKeyPatterns(next *topology.KeyPatterns) {
	if !next.SameActive(ks.patterns) {
		ks.DropPreparedChangingSlot(next)
		for ks.HasDropped() { // The expiry indexes recognize dropped keys by their slots.
			ks.collectDropped(importCollect)
		}
	}
	for _, o := range ks.observers {
		if o, ok := o.(KeyPatternsObserver); ok {
			o.KeyPatterns(next)
		}
	}
	ks.patterns = next
}

// DropPreparedChangingSlot forgets the prepared transactions with a key that would have another slot under next. They
// exist only in data that has lost writes, because they had to end before the patterns could change.
func (ks *Keyspace) DropPreparedChangingSlot(next *topology.KeyPatterns) {
	ks.Txns.DropPreparedFunc(func(p *txn.Prepared) bool {
		return slices.ContainsFunc(p.Locks, func(l txn.Lock) bool { return ks.ChangesSlot(next, l.Name) })
	})
}

// KeysChangingSlot returns the stored keys that would have another slot under next, including expired ones. It visits
// every key unless next has the same patterns in force.
func (ks *Keyspace) KeysChangingSlot(next *topology.KeyPatterns) (keys []Key) {
	if next.SameActive(ks.patterns) {
		return nil
	}
	for s := ks.first; s < ks.first+ks.count; s++ {
		keys, _ = ks.appendSlotKeys(keys, s, func(name []byte) bool { return int(slot.Under(next, name)) != s })
	}
	return keys
}

// FindMatch searches all databases for a key to which p applies, and removes the expired ones that it encounters. It
// visits whole slots, starting at from, until it has seen about limit keys. It returns the key, or else the slot at
// which to continue.
func (ks *Keyspace) FindMatch(p *topology.KeyPattern, from, limit int) (found *Key, next int) {
	for next = from; next < ks.first+ks.count && limit > 0; next++ {
		keys, visited := ks.appendSlotKeys(nil, next, func(name []byte) bool { return slot.Applies(p, name) })
		for i := range keys {
			ks.Peek(&keys[i])
			if ks.lookup(&keys[i]) != 0 {
				return &keys[i], next
			}
		}
		limit -= visited
	}
	return nil, next
}

// appendSlotKeys appends the keys of a slot, in all databases, that satisfy match.
func (ks *Keyspace) appendSlotKeys(keys []Key, s int, match func(name []byte) bool) (_ []Key, visited int) {
	for db := range ks.dbs {
		if ks.SlotLen(db, uint16(s)) == 0 {
			continue
		}
		ks.dbs[db].tables[s-ks.first].Each(func(r data.Ref) bool {
			if visited++; match(ks.Arena.Key(r)) {
				keys = append(keys, ks.keyOf(db, r))
			}
			return true
		})
	}
	return keys, visited
}

func appendKeyPatterns(ops []byte, patterns *topology.KeyPatterns) []byte {
	return appendText(append(ops, opKeyPatterns), []byte(patterns.Encode()))
}

// KeyPatterns implements KeyPatternsObserver.
func (r *Recorder) KeyPatterns(next *topology.KeyPatterns) {
	r.writePending()
	r.ops = appendKeyPatterns(r.ops, next)
}

// KeyPatterns implements KeyPatternsObserver. A pending key that changes its slot has been deleted, and the copy must
// learn that while it can still find the key.
func (s scanObserver) KeyPatterns(next *topology.KeyPatterns) {
	s.changes.writePending()
	for db, d := range s.dbs {
		for _, q := range []*nameQueue{&d.pending, &d.deferred} {
			for range q.len() {
				if name := bytes.Clone(q.pop()); s.ks.ChangesSlot(next, name) {
					s.changes.appendHeader(opDelete, &Key{DB: uint8(db), Name: name})
				} else {
					q.add(name)
				}
			}
		}
	}
	s.changes.KeyPatterns(next)
}

// setKeyPatterns applies an opKeyPatterns.
func (imp *Import) setKeyPatterns() bool {
	imp.closeCurrent()
	next, err := topology.DecodeKeyPatterns(string(imp.in.byteString()))
	if err != nil || imp.in.failed || imp.committing || imp.ks.Journaling() {
		return false
	}
	imp.ks.SetKeyPatterns(next)
	return true
}
