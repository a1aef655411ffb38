package stats

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"slices"
)

const (
	// topKeys is how many keys a Top watches at a time.
	topKeys = 32
	// topName is the longest name that it watches, in bytes.
	maxTopKeyLength = 128
	// noteworthy is which part of all time a key must take to be called hot.
	hotKeyThreshold = 0.02
)

// Top finds the keys that take most time, without remembering all others: a key that is not watched takes the place of the
// least one, and over from what that had (Metwally, Agrawal, Abbadi: Efficient Computation of Frequent and Top-k
// Elements in Data Streams, 2005). So a key with more than 1/32 of all is never missed.
type Top struct {
	keys  []topEntry
	total float64
}

type topEntry struct {
	hash         uint64
	name         []byte
	busy, calls  float64
	overestimate float64 // of busy: what the keys before it in this place had
}

var topSeed = maphash.MakeSeed()

// Add notes that calls have used a key, and how many nanoseconds they took. It copies the name.
func (t *Top) Add(name []byte, busy, calls float64) {
	if t.total += busy; len(name) > maxTopKeyLength {
		return
	}
	hash := maphash.Bytes(topSeed, name)
	least := 0
	for i := range t.keys {
		k := &t.keys[i]
		if k.hash == hash && bytes.Equal(k.name, name) {
			k.busy += busy
			k.calls += calls
			return
		}
		if k.busy < t.keys[least].busy {
			least = i
		}
	}
	if len(t.keys) < topKeys {
		t.keys = append(t.keys, topEntry{hash, bytes.Clone(name), busy, calls, 0})
		return
	}
	k := &t.keys[least]
	*k = topEntry{hash, append(k.name[:0], name...), k.busy + busy, calls, k.busy}
}

// Merge adds what another Top has.
func (t *Top) Merge(other *Top) {
	all := t.total + other.total
	for i := range other.keys {
		k := &other.keys[i]
		t.Add(k.name, k.busy-k.overestimate, k.calls)
	}
	t.total = all
}

// Clear forgets all.
func (t *Top) Clear() { t.total, t.keys = 0, t.keys[:0] }

// Few returns a copy that has only the keys with at least noteworthy of the time.
func (t *Top) Significant() Top {
	few := Top{total: t.total}
	for _, k := range t.keys {
		if k.busy-k.overestimate >= hotKeyThreshold*t.total {
			few.keys = append(few.keys, topEntry{k.hash, bytes.Clone(k.name), k.busy - k.overestimate, k.calls, 0})
		}
	}
	return few
}

// Nanos returns how long all calls took.
func (t *Top) Nanos() float64 { return t.total }

// Key is a key that takes much time.
type HotKey struct {
	Name     string  `json:"name"`
	Busy     float64 `json:"busy"`  // seconds a second
	Calls    float64 `json:"calls"` // a second
	Fraction float64 `json:"part"`  // of the time that all commands took, from 0 to 1
}

// List returns the keys, the one that takes most time first. They were counted for so many seconds.
func (t *Top) List(seconds float64) []HotKey {
	list := []HotKey{}
	for _, k := range t.keys {
		busy := k.busy - k.overestimate
		list = append(list, HotKey{string(k.name), busy / seconds / 1e9, k.calls / seconds, busy / max(t.total, 1)})
	}
	slices.SortFunc(list, func(a, b HotKey) int { return cmp.Compare(b.Busy, a.Busy) })
	return list
}

// SumKeys adds up the keys of several nodes by their names, the one that takes most time first. busy is that of all keys there are.
func SumKeys(keys []HotKey, busy float64) []HotKey {
	list, at := []HotKey{}, map[string]int{}
	for _, k := range keys {
		if _, seen := at[k.Name]; !seen {
			at[k.Name], list = len(list), append(list, HotKey{Name: k.Name})
		}
		sum := &list[at[k.Name]]
		sum.Busy += k.Busy
		sum.Calls += k.Calls
		sum.Fraction = sum.Busy / max(busy, sum.Busy, 1e-9)
	}
	slices.SortFunc(list, func(a, b HotKey) int { return cmp.Or(cmp.Compare(b.Busy, a.Busy), cmp.Compare(a.Name, b.Name)) })
	return list
}
