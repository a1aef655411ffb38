package peer

import (
	"strconv"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// A key in doubt raises the barrier only for itself, until there are too many such keys to remember.
func TestBarrierForKeyInDoubt(t *testing.T) {
	request := func(db int, key string) *engine.Request {
		return &engine.Request{DB: db, Key: 1, Args: [][]byte{nil, []byte(key)}}
	}
	var b barrier
	refuse := func(key string, generation uint64) {
		r := request(0, key)
		r.InDoubt = true
		b.raiseFor(r, generation)
	}
	expect := func(db int, key string, generation uint64, want bool) {
		t.Helper()
		r := request(db, key)
		if got := b.admit(r, generation); got != want {
			t.Errorf("admit of %s in database %d with generation %d = %t", key, db, generation, got)
		} else if !got {
			b.raiseFor(r, generation)
		}
	}
	refuse("a", 3)
	refuse("b", 7)
	expect(0, "a", 2, false)
	expect(0, "a", 3, false)
	expect(0, "a", 4, true)
	expect(0, "b", 7, false)
	expect(1, "a", 3, true)
	expect(0, "other", 3, true)

	for i := range maxBarrierKeys {
		refuse(strconv.Itoa(i), 5)
	}
	if len(b.lowestByKey) > maxBarrierKeys {
		t.Errorf("the barrier remembers %d keys", len(b.lowestByKey))
	}
	expect(0, "a", 3, false)
	expect(0, "b", 7, false)
	expect(0, "b", 8, true)
}
