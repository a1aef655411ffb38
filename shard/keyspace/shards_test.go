package keyspace_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// TestPerShardMemoryOverhead compares the arena memory that a small data set needs in 256 shards and in 16.
func TestPerShardMemoryOverhead(t *testing.T) {
	slowtest.Skip(t)
	const overhead = 16 << 10 // allowed overhead per shard, in bytes
	value := strings.Repeat("x", 4000)
	resident := func(shards, keys, minSize, maxSize int) (bytes int64) {
		all := make([]*keyspace.Keyspace, shards)
		for i := range all {
			all[i] = keyspace.New(i*slot.Count/shards, slot.Count/shards, 7)
			defer all[i].Close()
		}
		rnd := rand.New(rand.NewPCG(1, 2))
		for i := range keys {
			name := fmt.Sprintf("key:%d", i)
			put(all[int(slot.Of([]byte(name)))*shards/slot.Count], 0, name, value[:minSize+rnd.IntN(maxSize-minSize+1)],
				0)
		}
		for _, ks := range all {
			bytes += ks.Arena.Resident()
		}
		return bytes
	}
	for _, c := range []struct{ keys, minSize, maxSize int }{
		{1000, 1, 4000}, {10_000, 1, 4000}, {10_000, 1, 200}, {10_000, 32, 32},
	} {
		few, many := resident(16, c.keys, c.minSize, c.maxSize), resident(256, c.keys, c.minSize, c.maxSize)
		t.Logf("%d keys of %d to %d bytes: %d KiB in 16 shards, %d KiB in 256",
			c.keys, c.minSize, c.maxSize, few>>10, many>>10)
		if allowed := few*3/2 + 256*overhead; many > allowed {
			t.Errorf("%d keys of %d to %d bytes take %d bytes in 16 shards and %d in 256, want at most %d",
				c.keys, c.minSize, c.maxSize, few, many, allowed)
		}
	}
}
