package figures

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
	topName = 128
	// noteworthy is which part of all time a key must take to be called hot.
	noteworthy = 0.02
)

// Top finds the keys that take most time, without remembering all others: a key that is not watched takes the place of the
// least one, and over from what that had (Metwally, Agrawal, Abbadi: Efficient Computation of Frequent and Top-k
// Elements in Data Streams, 2005). So a key with more than 1/32 of all is never missed.
type Top struct {
	keys []hot
	all  float64
}

type hot struct {
	hash        uint64
	name        []byte
	busy, calls float64
	inherited   float64 // of busy: what the keys before it in this place had
}

var topSeed = maphash.MakeSeed()

// Add notes that calls have used a key, and how many nanoseconds they took. It copies the name.
func (t *Top) Add(name []byte, busy, calls float64) {
	if t.all += busy; len(name) > topName {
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
		t.keys = append(t.keys, hot{hash, bytes.Clone(name), busy, calls, 0})
		return
	}
	k := &t.keys[least]
	*k = hot{hash, append(k.name[:0], name...), k.busy + busy, calls, k.busy}
}

// Merge adds what another Top has.
func (t *Top) Merge(other *Top) {
	all := t.all + other.all
	for i := range other.keys {
		k := &other.keys[i]
		t.Add(k.name, k.busy-k.inherited, k.calls)
	}
	t.all = all
}

// Clear forgets all.
func (t *Top) Clear() { t.all, t.keys = 0, t.keys[:0] }

// Few returns a copy that has only the keys with at least noteworthy of the time.
func (t *Top) Few() Top {
	few := Top{all: t.all}
	for _, k := range t.keys {
		if k.busy-k.inherited >= noteworthy*t.all {
			few.keys = append(few.keys, hot{k.hash, bytes.Clone(k.name), k.busy - k.inherited, k.calls, 0})
		}
	}
	return few
}

// Nanos returns how long all calls took.
func (t *Top) Nanos() float64 { return t.all }

// Key is a key that takes much time.
type Key struct {
	Name  string  `json:"name"`
	Busy  float64 `json:"busy"`  // seconds a second
	Calls float64 `json:"calls"` // a second
	Part  float64 `json:"part"`  // of the time that all commands took, from 0 to 1
}

// List returns the keys, the one that takes most time first. They were counted for so many seconds.
func (t *Top) List(seconds float64) []Key {
	list := []Key{}
	for _, k := range t.keys {
		busy := k.busy - k.inherited
		list = append(list, Key{string(k.name), busy / seconds / 1e9, k.calls / seconds, busy / max(t.all, 1)})
	}
	slices.SortFunc(list, func(a, b Key) int { return cmp.Compare(b.Busy, a.Busy) })
	return list
}

// SumKeys adds up the keys of several nodes by their names, the one that takes most time first. busy is that of all keys there are.
func SumKeys(keys []Key, busy float64) []Key {
	list, at := []Key{}, map[string]int{}
	for _, k := range keys {
		if _, seen := at[k.Name]; !seen {
			at[k.Name], list = len(list), append(list, Key{Name: k.Name})
		}
		sum := &list[at[k.Name]]
		sum.Busy += k.Busy
		sum.Calls += k.Calls
		sum.Part = sum.Busy / max(busy, sum.Busy, 1e-9)
	}
	slices.SortFunc(list, func(a, b Key) int { return cmp.Or(cmp.Compare(b.Busy, a.Busy), cmp.Compare(a.Name, b.Name)) })
	return list
}
