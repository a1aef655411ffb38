package stats

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"slices"
)

const (
	// topKeys is the number of keys that a Top tracks.
	topKeys = 32
	// maxTopKeyLength is the length in bytes of the longest key that a Top tracks.
	maxTopKeyLength = 128
	// hotKeyThreshold is the fraction of the total time that a key must account for to be significant.
	hotKeyThreshold = 0.02
)

// Top finds the most time-consuming keys in constant space. It uses the Space-Saving algorithm, in which an untracked
// key replaces the smallest entry and inherits its count (Metwally, Agrawal and Abbadi, "Efficient Computation of
// Frequent and Top-k Elements in Data Streams", 2005). A key that accounts for more than 1/topKeys of the total time is
// never missed.
type Top struct {
	keys  []topEntry
	total float64
	// maxKeys and maxKeyLength replace topKeys and maxTopKeyLength unless they are 0.
	maxKeys, maxKeyLength int
}

type topEntry struct {
	hash         uint64
	name         []byte
	nanos, calls float64
	overestimate float64 // the portion of nanos that was inherited from replaced keys
}

var topSeed = maphash.MakeSeed()

// Add records that the given number of calls on a key took a total of nanos nanoseconds. It copies name.
func (t *Top) Add(name []byte, nanos, calls float64) {
	t.total += nanos
	if len(name) > cmp.Or(t.maxKeyLength, maxTopKeyLength) {
		return
	}
	hash := maphash.Bytes(topSeed, name)
	least := 0
	for i := range t.keys {
		k := &t.keys[i]
		if k.hash == hash && bytes.Equal(k.name, name) {
			k.nanos += nanos
			k.calls += calls
			return
		}
		if k.nanos < t.keys[least].nanos {
			least = i
		}
	}
	if len(t.keys) < cmp.Or(t.maxKeys, topKeys) {
		t.keys = append(t.keys, topEntry{hash, bytes.Clone(name), nanos, calls, 0})
		return
	}
	k := &t.keys[least]
	*k = topEntry{hash, append(k.name[:0], name...), k.nanos + nanos, calls, k.nanos}
}

// Merge adds the counts of another Top.
func (t *Top) Merge(other *Top) {
	total := t.total + other.total
	for i := range other.keys {
		k := &other.keys[i]
		t.Add(k.name, k.nanos-k.overestimate, k.calls)
	}
	t.total = total
}

// Clear resets all counts.
func (t *Top) Clear() { t.total, t.keys = 0, t.keys[:0] }

// Significant returns a copy with only the keys that account for at least hotKeyThreshold of the time.
func (t *Top) Significant() Top {
	significant := Top{total: t.total}
	for _, k := range t.keys {
		if k.nanos-k.overestimate >= hotKeyThreshold*t.total {
			significant.keys = append(significant.keys,
				topEntry{k.hash, bytes.Clone(k.name), k.nanos - k.overestimate, k.calls, 0})
		}
	}
	return significant
}

// Nanos returns the total time of all calls, in nanoseconds.
func (t *Top) Nanos() float64 { return t.total }

// HotKey is a key that accounts for a large share of command time.
type HotKey struct {
	Name     string  `json:"name"`
	Busy     float64 `json:"busy"`     // seconds of command time per second
	Calls    float64 `json:"calls"`    // calls per second
	Fraction float64 `json:"fraction"` // of the total command time, from 0 to 1
}

// List returns the keys, most time-consuming first. seconds is the length of the measurement period.
func (t *Top) List(seconds float64) []HotKey {
	list := []HotKey{}
	for _, k := range t.keys {
		nanos := k.nanos - k.overestimate
		list = append(list, HotKey{string(k.name), nanos / seconds / 1e9, k.calls / seconds, nanos / max(t.total, 1)})
	}
	slices.SortFunc(list, func(a, b HotKey) int { return cmp.Compare(b.Busy, a.Busy) })
	return list
}

// SumKeys merges the hot keys of several nodes by name, and returns them with the most time-consuming first. The
// argument totalBusy is the command time of all keys, in the same unit as HotKey.Busy.
func SumKeys(keys []HotKey, totalBusy float64) []HotKey {
	list, indexOf := []HotKey{}, map[string]int{}
	for _, k := range keys {
		if _, seen := indexOf[k.Name]; !seen {
			indexOf[k.Name], list = len(list), append(list, HotKey{Name: k.Name})
		}
		sum := &list[indexOf[k.Name]]
		sum.Busy += k.Busy
		sum.Calls += k.Calls
		sum.Fraction = sum.Busy / max(totalBusy, sum.Busy, 1e-9)
	}
	slices.SortFunc(list, func(a, b HotKey) int {
		return cmp.Or(cmp.Compare(b.Busy, a.Busy), cmp.Compare(a.Name, b.Name))
	})
	return list
}

// ranking returns the keys with the amounts that were added for them, largest first.
func (t *Top) ranking() []RankedKey {
	keys := make([]RankedKey, len(t.keys))
	for i, k := range t.keys {
		keys[i] = RankedKey{bytes.Clone(k.name), int64(k.nanos - k.overestimate)}
	}
	return mergeRankings(keys)
}

// mergeRankings sums the entries that have the same name, and returns the largest sum first.
func mergeRankings(keys []RankedKey) (merged []RankedKey) {
	slices.SortFunc(keys, func(a, b RankedKey) int { return bytes.Compare(a.Name, b.Name) })
	for _, k := range keys {
		if last := len(merged) - 1; last >= 0 && bytes.Equal(merged[last].Name, k.Name) {
			merged[last].Amount += k.Amount
		} else {
			merged = append(merged, k)
		}
	}
	slices.SortStableFunc(merged, func(a, b RankedKey) int { return cmp.Compare(b.Amount, a.Amount) })
	return merged
}
