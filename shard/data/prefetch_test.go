package data

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// TestLikelyRecord verifies that the prefetched record is usually the one that the lookup needs, and that a wrong guess
// is harmless.
func TestLikelyRecord(t *testing.T) {
	a := NewArena()
	defer a.Close()
	var table Table
	const keys = 20000
	refs := map[string]Ref{}
	for i := range keys {
		key := fmt.Sprint("key:", i)
		vlen := 10
		if i%100 == 0 {
			vlen = 2 * maxBlock // a large record
		}
		refs[key] = a.Alloc(0, []byte(key), vlen, 0)
		table.Insert(a, testHash, testHash([]byte(key)), refs[key])
	}
	hits := 0
	for key, r := range refs {
		h := testHash([]byte(key))
		if !table.PrefetchGroup(h) {
			t.Fatalf("%s: no group to prefetch", key)
		}
		table.PrefetchRecord(a, h)
		if table.likelyRecord(h) == r {
			hits++
		}
	}
	if hits < keys*8/10 {
		t.Errorf("only %d of %d records were predicted", hits, keys)
	}
}

// TestPrefetchInAnyTableState verifies that prefetching never panics or affects lookups, whatever the state of the
// table.
func TestPrefetchInAnyTableState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := NewArena()
		defer a.Close()
		var table Table
		model := map[string]Ref{}
		for range rapid.IntRange(1, 300).Draw(t, "steps") {
			key := fmt.Sprint(rapid.IntRange(0, 60).Draw(t, "key"))
			h := narrowHash([]byte(key))
			table.PrefetchGroup(h)
			table.PrefetchRecord(a, h)
			if r := table.Find(a, h, []byte(key)); r != model[key] {
				t.Fatalf("%s: found %d, want %d", key, r, model[key])
			}
			if r := model[key]; r != 0 {
				table.Remove(a, narrowHash, h, r)
				a.Free(r)
				delete(model, key)
				continue
			}
			model[key] = a.Alloc(0, []byte(key), rapid.SampledFrom([]int{0, 9, 2 * maxBlock}).Draw(t, "size"), 0)
			table.Insert(a, narrowHash, h, model[key])
		}
	})
}
