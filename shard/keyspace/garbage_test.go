package keyspace_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/keyspace"
)

// TestFlushFreesLargeValues verifies that the large values of a flushed database are freed, even though they are
// discovered only while the database itself is being freed.
func TestFlushFreesLargeValues(t *testing.T) {
	ks := newKeyspace(t)
	large := make([]*fakeObject, 5)
	for i := range large {
		large[i] = &fakeObject{size: 1000}
		var k keyspace.Key
		ks.Key(&k, 0, []byte{'k', byte('0' + i)})
		ks.PutObject(&k, 0, large[i], 0)
	}
	ks.Flush(0)
	for range 1000 {
		ks.Collect(300)
	}
	if ks.HasGarbage() {
		t.Error("garbage remains")
	}
	for i, b := range large {
		if b.size != 0 {
			t.Errorf("value %d still has %d of 1000 elements", i, b.size)
		}
	}
}
