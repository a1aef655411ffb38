package session

import (
	"fmt"
	"testing"
)

// A keySet has no false negatives and few false positives, and clear empties it whether it held few keys or many.
func TestKeySet(t *testing.T) {
	var b keySet
	if b.mayContain([]byte("key")) {
		t.Error("the empty set contains a key")
	}
	for _, keys := range []int{1, 8, 9, 160} {
		for i := range keys {
			b.add(fmt.Append(nil, "key", i))
		}
		wrong := 0
		for i := range 10000 {
			switch has := b.mayContain(fmt.Append(nil, "key", i)); {
			case i < keys && !has:
				t.Fatalf("with %d keys, key %d is missing", keys, i)
			case i >= keys && has:
				wrong++
			}
		}
		if wrong > 100 {
			t.Errorf("with %d keys, there are %d false positives in 10000 lookups", keys, wrong)
		}
		b.clear()
		for i := range 10000 {
			if b.mayContain(fmt.Append(nil, "key", i)) {
				t.Fatalf("after adding %d keys and clearing, key %d is still present", keys, i)
			}
		}
		for _, arg := range b.bits {
			if arg != 0 {
				t.Fatalf("after adding %d keys and clearing, a bit is still set", keys)
			}
		}
	}
}
