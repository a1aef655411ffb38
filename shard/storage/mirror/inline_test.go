package mirror

import (
	"testing"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// TestLargeStringsAreAppliedInline verifies that large strings do not count toward the size of a small frame, up to
// their own limit.
func TestLargeStringsAreAppliedInline(t *testing.T) {
	for _, c := range []struct {
		strings, length int
		want            bool
	}{
		{100, 100, true}, {2000, 100, false}, {60, 16 << 10, true}, {1, 1 << 20, true},
		{1, 2 * maxInlineStringBytes, false},
	} {
		log, ks := changelog.New(), keyspace.New(0, slot.Count, 1)
		var records []byte
		log.AddReader(func(_ *changelog.Reader, batch []byte, _ uint64) { records = append(records, batch...) })
		shard := log.Shard(0)
		shard.Attach(ks)
		var k keyspace.Key
		ks.KeyInSlot(&k, 0, slot.Of([]byte("k")), []byte("k"))
		for range c.strings {
			clear(ks.PutString(&k, ks.Peek(&k), keyspace.Raw, c.length, 0))
			shard.AppendRecord()
		}
		log.Flush()
		if got := isSmall(records); got != c.want {
			t.Errorf("%d strings of %d bytes: isSmall returned %v", c.strings, c.length, got)
		}
		ks.Close()
	}
}
