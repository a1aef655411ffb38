package keyspace

import (
	"maps"
	"slices"
)

// tail records the changes behind a walk's frontier.
type tail struct{ *SnapshotScan }

var _ Observer = tail{}

// follows tells whether a change that is about to be made must be recorded. If it is a saga's, earlier
// changes of others are written first, as they must not wait until the saga ends.
func (w tail) follows(k *Key) bool {
	if !w.passed(k) {
		return false
	}
	if w.held(k) {
		w.changes.free(k, false)
	}
	return w.passed(k)
}

// Key implements Observer.
func (w tail) Key(k *Key) {
	if !w.follows(k) {
		return
	}
	if w.within(k) {
		w.in = nil // its value is about to be replaced
	}
	w.changes.Key(k)
}

// Packed implements Observer.
func (w tail) Packed(k *Key, _ []byte) { w.Key(k) }

// Expiry implements Observer. Each part of a large value has its expiry, so that needs no record.
func (w tail) Expiry(k *Key) {
	if w.follows(k) && !w.within(k) {
		w.changes.Expiry(k)
	}
}

// Bytes implements Observer.
func (w tail) Bytes(k *Key, from, to int) {
	if !w.follows(k) {
		return
	}
	if w.within(k) {
		if from >= w.in.at {
			return
		}
		to = min(to, w.in.at)
	}
	w.changes.Bytes(k, from, to)
}

// Renamed implements Observer. The copy can rename the key only if it has its present value.
func (w tail) Renamed(from, to *Key) {
	w.changes.settle() // then it is known which keys are pending
	if w.follows(from) && w.follows(to) && !w.within(from) && !w.held(from) && !w.held(to) {
		w.changes.Renamed(from, to)
		return
	}
	w.Key(from)
	w.Key(to)
}

// Element implements Observer.
func (w tail) Element(k *Key, of Tabled, h uint64, name []byte) {
	if w.follows(k) && (!w.within(k) || scanPosition(h) < w.in.pos) {
		w.changes.Element(k, of, h, name)
	}
}

// Inserted implements Observer.
func (w tail) Inserted(k *Key, of Sequenced, i int, val []byte) {
	if !w.follows(k) {
		return
	}
	if w.within(k) {
		if i >= w.in.at {
			return
		}
		w.in.at++
	}
	w.changes.Inserted(k, of, i, val)
}

// Removed implements Observer.
func (w tail) Removed(k *Key, of Sequenced, i, n int) {
	if !w.follows(k) {
		return
	}
	if w.within(k) {
		if n = min(i+n, w.in.at) - i; n <= 0 {
			return
		}
		w.in.at -= n
	}
	w.changes.Removed(k, of, i, n)
}

// Replaced implements Observer.
func (w tail) Replaced(k *Key, of Sequenced, i int, val []byte) {
	if w.follows(k) && (!w.within(k) || i < w.in.at) {
		w.changes.Replaced(k, of, i, val)
	}
}

// Flushed implements Observer. The walk begins anew in that database.
func (w tail) Flushed(db int) {
	w.changes.Flushed(db)
	w.dbs[db] = &cursor{}
	w.flushes++
	if w.in != nil && int(w.in.key.DB) == db {
		w.in = nil
	}
}

// Swapped implements Observer. The saga that swaps has locked all keys, so no other holds any.
func (w tail) Swapped(a, b int) {
	w.changes.Swapped(a, b)
	w.dbs[a], w.dbs[b] = w.dbs[b], w.dbs[a]
	for _, d := range []*cursor{w.dbs[a], w.dbs[b]} {
		for _, name := range slices.Sorted(maps.Keys(d.busy)) {
			d.pending.add([]byte(name))
		}
		d.busy = nil
	}
	if w.in != nil {
		switch int(w.in.key.DB) {
		case a:
			w.in.key.DB = uint8(b)
		case b:
			w.in.key.DB = uint8(a)
		}
	}
}
