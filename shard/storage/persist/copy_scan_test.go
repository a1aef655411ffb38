package persist

import (
	"testing"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// TestLateValueIsCheckpointedInPieces stores a large value in a replica just before its checkpoint would have ended.
func TestLateValueIsCheckpointedInPieces(t *testing.T) {
	const size = 4 << 20
	ks := keyspace.New(0, slot.Count, 1)
	defer ks.Close()
	store := func(n int) {
		var k keyspace.Key
		ks.Key(&k, 0, []byte("k"))
		ks.PutString(&k, ks.Peek(&k), keyspace.Raw, n, 0)
	}
	store(1)
	scan := &copyScan{offset: func() uint64 { return 0 }}
	scan.With = func(f func(*keyspace.Keyspace, uint64, uint64)) { f(ks, 1, 1) }
	for stored := false; !scan.done; {
		if ops, err := scan.next(); err != nil || len(ops) > size/2 {
			t.Fatalf("a chunk has %d bytes and the error %v", len(ops), err)
		}
		if !stored && scan.scan.Remaining() == 0 {
			store(size)
			stored = true
		}
	}
}
