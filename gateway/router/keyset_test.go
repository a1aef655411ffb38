package router

import (
	"fmt"
	"testing"
)

// A keySet has no false negatives and few false positives. Its clear method empties it whether it held few keys or
// many.
func TestKeySet(t *testing.T) {
	var set keySet
	if set.mayContain([]byte("key")) {
		t.Error("the empty set contains a key")
	}
	for _, keys := range []int{1, 24, 25, 160} {
		for i := range keys {
			set.add(fmt.Append(nil, "key", i))
		}
		falsePositives := 0
		for i := range 10000 {
			switch found := set.mayContain(fmt.Append(nil, "key", i)); {
			case i < keys && !found:
				t.Fatalf("with %d keys, key %d is missing", keys, i)
			case i >= keys && found:
				falsePositives++
			}
		}
		if falsePositives > 100 {
			t.Errorf("with %d keys, there are %d false positives in 10000 lookups", keys, falsePositives)
		}
		set.clear()
		for i := range 10000 {
			if set.mayContain(fmt.Append(nil, "key", i)) {
				t.Fatalf("after adding %d keys and clearing, key %d is still present", keys, i)
			}
		}
		for _, word := range set.bits {
			if word != 0 {
				t.Fatalf("after adding %d keys and clearing, a bit is still set", keys)
			}
		}
	}
}

func TestKeySetPoolIsBoundedAndReturnsEmptySets(t *testing.T) {
	var pool keySetPool
	for range 2 * maxPooledKeySets {
		var set keySet
		set.add([]byte("key"))
		pool.put(set)
	}
	if len(pool) != maxPooledKeySets {
		t.Errorf("the pool holds %d sets", len(pool))
	}
	if set := pool.get(); set.bits == nil || set.mayContain([]byte("key")) {
		t.Error("the pool did not return a cleared set")
	}
}
