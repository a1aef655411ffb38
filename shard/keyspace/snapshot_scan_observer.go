package keyspace

import (
	"maps"
	"slices"
)

// scanObserver records the changes behind a scan's cursor.
type scanObserver struct{ *SnapshotScan }

var _ Observer = scanObserver{}

// mustRecord reports whether a change that is about to be made to k must be recorded. If the change belongs to a saga,
// earlier changes to the key are written first, because they must not wait for the saga to end.
func (w scanObserver) mustRecord(k *Key) bool {
	if !w.copied(k) {
		return false
	}
	if w.locked(k) {
		w.changes.writeKey(k, false)
	}
	return w.copied(k)
}

// Key implements Observer.
func (w scanObserver) Key(k *Key) {
	if !w.mustRecord(k) {
		return
	}
	if w.inValue(k) {
		w.value = nil // the value is about to be replaced
	}
	w.changes.Key(k)
}

// Packed implements Observer.
func (w scanObserver) Packed(k *Key, _ []byte) { w.Key(k) }

// Expiry implements Observer. While the cursor is inside the key's value, the change needs no record, because every
// piece carries the current expiry.
func (w scanObserver) Expiry(k *Key) {
	if w.mustRecord(k) && !w.inValue(k) {
		w.changes.Expiry(k)
	}
}

// Bytes implements Observer.
func (w scanObserver) Bytes(k *Key, from, to int) {
	if !w.mustRecord(k) {
		return
	}
	if w.inValue(k) {
		if from >= w.value.at {
			return
		}
		to = min(to, w.value.at)
	}
	w.changes.Bytes(k, from, to)
}

// Renamed implements Observer. The copy can replay the rename only if it already has the key's current value.
func (w scanObserver) Renamed(from, to *Key) {
	w.changes.writePending() // determines which keys are pending
	if w.mustRecord(from) && w.mustRecord(to) && !w.inValue(from) && !w.locked(from) && !w.locked(to) {
		w.changes.Renamed(from, to)
		return
	}
	w.Key(from)
	w.Key(to)
}

// Element implements Observer.
func (w scanObserver) Element(k *Key, of TableObject, h uint64, name []byte) {
	if w.mustRecord(k) && (!w.inValue(k) || scanPosition(h) < w.value.pos) {
		w.changes.Element(k, of, h, name)
	}
}

// Inserted implements Observer.
func (w scanObserver) Inserted(k *Key, of ListObject, i int, val []byte) {
	if !w.mustRecord(k) {
		return
	}
	if w.inValue(k) {
		if i >= w.value.at {
			return
		}
		w.value.at++
	}
	w.changes.Inserted(k, of, i, val)
}

// Removed implements Observer.
func (w scanObserver) Removed(k *Key, of ListObject, i, n int) {
	if !w.mustRecord(k) {
		return
	}
	if w.inValue(k) {
		if n = min(i+n, w.value.at) - i; n <= 0 {
			return
		}
		w.value.at -= n
	}
	w.changes.Removed(k, of, i, n)
}

// Replaced implements Observer.
func (w scanObserver) Replaced(k *Key, of ListObject, i int, val []byte) {
	if w.mustRecord(k) && (!w.inValue(k) || i < w.value.at) {
		w.changes.Replaced(k, of, i, val)
	}
}

// Flushed implements Observer. The scan of that database starts over.
func (w scanObserver) Flushed(db int) {
	w.changes.Flushed(db)
	w.dbs[db] = &cursor{}
	w.flushes++
	if w.value != nil && int(w.value.key.DB) == db {
		w.value = nil
	}
}

// Swapped implements Observer. The saga that swaps holds the lock on all keys, so no other saga holds any.
func (w scanObserver) Swapped(a, b int) {
	w.changes.Swapped(a, b)
	w.dbs[a], w.dbs[b] = w.dbs[b], w.dbs[a]
	for _, d := range []*cursor{w.dbs[a], w.dbs[b]} {
		for _, name := range slices.Sorted(maps.Keys(d.locked)) {
			d.pending.add([]byte(name))
		}
		d.locked = nil
	}
	if w.value != nil {
		switch int(w.value.key.DB) {
		case a:
			w.value.key.DB = uint8(b)
		case b:
			w.value.key.DB = uint8(a)
		}
	}
}
