package tdigest

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
)

func withCache(o *engine.Options) { o.Memory = &engine.Memory{} }

// TestCachedQueries refills and rolls back a digest so that its extremes and its counts often repeat.
func TestCachedQueries(t *testing.T) {
	cached, uncached := enginetest.New(t, Type.Commands, withCache), enginetest.New(t, Type.Commands)
	random := rand.New(rand.NewPCG(1, 2))
	both := func(line string) { cached.Expect(line, uncached.Do(line)) }
	add := func() string { return fmt.Sprint("TDIGEST.ADD t 0 100 1 2 3 4 5 6 ", random.IntN(100)) }
	const query = "TDIGEST.TRIMMED_MEAN t 0 1"
	both("TDIGEST.CREATE t COMPRESSION 5")
	for range 500 {
		if random.IntN(5) == 0 {
			both("TDIGEST.RESET t")
		}
		cached.Journal = &keyspace.Journal{}
		cached.Do(add())
		cached.Do(query)
		cached.Engine.KS.Rollback(cached.Journal)
		cached.Journal = nil
		both(add())
		both(query)
		both(query)
	}
}

// TestOnlyFirstQuerySorts uses a digest that cannot be sorted without an allocation.
func TestOnlyFirstQuerySorts(t *testing.T) {
	h := enginetest.New(t, Type.Commands, withCache)
	h.Expect("TDIGEST.CREATE t COMPRESSION 1000", "+OK")
	for i := range maxScratchLen + 1 {
		h.Do(fmt.Sprint("TDIGEST.ADD t ", i))
	}
	query := [][]byte{[]byte("TDIGEST.RANK"), []byte("t"), []byte("7")}
	if n := testing.AllocsPerRun(10, func() { h.Raw(query) }); n > 0 {
		t.Errorf("a repeated query makes %v allocations", n)
	}
}
