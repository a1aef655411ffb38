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

// TestFlushFreesSmallDatabaseAtOnce verifies that a few keys leave no garbage, with or without a journal.
func TestFlushFreesSmallDatabaseAtOnce(t *testing.T) {
	for _, journal := range []*keyspace.Journal{nil, {}} {
		ks := newKeyspace(t)
		var k keyspace.Key
		ks.Key(&k, 0, []byte("k0"))
		ks.PutInt(&k, 0, 1, 0)
		ks.SetJournal(journal)
		ks.Flush(0)
		if journal != nil {
			ks.Commit(journal)
		}
		if freed := ks.Counters()[keyspace.CountCollected]; ks.HasGarbage() || ks.Arena.Used() != 0 || freed != 1 {
			t.Errorf("%d keys were freed, and %d bytes remain", freed, ks.Arena.Used())
		}
	}
}
