package keyspace

import (
	"maps"
	"slices"
)

// scanObserver records the changes behind a scan's cursor.
type scanObserver struct{ *SnapshotScan }

var _ Observer = scanObserver{}

// mustRecord reports whether a change that is about to be made to k must be recorded. If the change belongs to a saga,
// earlier changes to the key are written first, because they must not wait for the saga to end. Writing them can make
// the key pending again, which is why copied is checked twice.
func (s scanObserver) mustRecord(k *Key) bool {
	if !s.copied(k) {
		return false
	}
	if s.locked(k) {
		s.changes.writeKey(k, false)
	}
	return s.copied(k)
}

// Key implements Observer.
func (s scanObserver) Key(k *Key) {
	if !s.mustRecord(k) {
		return
	}
	if s.inValue(k) {
		s.value = nil // the value is about to be replaced
	}
	s.changes.Key(k)
}

// Packed implements Observer.
func (s scanObserver) Packed(k *Key, _ []byte) { s.Key(k) }

// Expiry implements Observer. While the key's value is being copied in pieces, the change need not be recorded, because
// every piece carries the current expiry.
func (s scanObserver) Expiry(k *Key) {
	if s.mustRecord(k) && !s.inValue(k) {
		s.changes.Expiry(k)
	}
}

// Bytes implements Observer.
func (s scanObserver) Bytes(k *Key, from, to int) {
	if !s.mustRecord(k) {
		return
	}
	if s.inValue(k) {
		if from >= s.value.offset {
			return
		}
		to = min(to, s.value.offset)
	}
	s.changes.Bytes(k, from, to)
}

// Resized implements Observer.
func (s scanObserver) Resized(k *Key, kept int) {
	switch {
	case !s.mustRecord(k):
	case !s.inValue(k):
		s.changes.Resized(k, kept)
	case kept < s.value.offset:
		s.Key(k)
	}
}

// Renamed implements Observer. The copy can replay the rename only if it already has the key's current value.
func (s scanObserver) Renamed(from, to *Key) {
	s.changes.writePending() // may add keys to cursor.pending, which affects mustRecord
	if s.mustRecord(from) && s.mustRecord(to) && !s.inValue(from) && !s.locked(from) && !s.locked(to) {
		s.changes.Renamed(from, to)
		return
	}
	s.Key(from)
	s.Key(to)
}

// Element implements Observer.
func (s scanObserver) Element(k *Key, obj TableObject, h uint64, name []byte) {
	if s.mustRecord(k) && (!s.inValue(k) || scanPosition(h) < s.value.pos) {
		s.changes.Element(k, obj, h, name)
	}
}

// Inserted implements Observer.
func (s scanObserver) Inserted(k *Key, obj ListObject, i int, val []byte) {
	if !s.mustRecord(k) {
		return
	}
	if s.inValue(k) {
		if i >= s.value.offset {
			return
		}
		s.value.offset++
	}
	s.changes.Inserted(k, obj, i, val)
}

// Removed implements Observer.
func (s scanObserver) Removed(k *Key, obj ListObject, i, n int) {
	if !s.mustRecord(k) {
		return
	}
	if s.inValue(k) {
		if n = min(i+n, s.value.offset) - i; n <= 0 {
			return
		}
		s.value.offset -= n
	}
	s.changes.Removed(k, obj, i, n)
}

// Replaced implements Observer.
func (s scanObserver) Replaced(k *Key, obj ListObject, i int, val []byte) {
	if s.mustRecord(k) && (!s.inValue(k) || i < s.value.offset) {
		s.changes.Replaced(k, obj, i, val)
	}
}

// Flushed implements Observer. The scan of that database starts over.
func (s scanObserver) Flushed(db int) {
	s.changes.Flushed(db)
	s.dbs[db] = &cursor{pos: s.start}
	s.flushes++
	if s.value != nil && int(s.value.key.DB) == db {
		s.value = nil
	}
}

// Swapped implements Observer. The swapping saga holds the lock on all keys, so no other saga holds a key lock.
func (s scanObserver) Swapped(a, b int) {
	s.changes.Swapped(a, b)
	s.dbs[a], s.dbs[b] = s.dbs[b], s.dbs[a]
	for _, d := range []*cursor{s.dbs[a], s.dbs[b]} {
		for _, name := range slices.Sorted(maps.Keys(d.locked)) {
			d.pending.add([]byte(name))
		}
		d.locked = nil
	}
	if s.value != nil {
		switch int(s.value.key.DB) {
		case a:
			s.value.key.DB = uint8(b)
		case b:
			s.value.key.DB = uint8(a)
		}
	}
}
