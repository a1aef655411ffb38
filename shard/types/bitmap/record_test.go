package bitmap_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/keyspace"
)

// The change record of distant fields does not include the bytes between them.
func TestDistantFieldsAreRecordedSeparately(t *testing.T) {
	h := newHarness(t)
	h.Do("SETBIT k 800000 1")
	recorder := keyspace.NewRecorder(h.Engine.KS)
	defer recorder.Close()
	recorder.Drain()
	h.Do("BITFIELD k SET u8 800100 1 SET u8 0 2 SET u8 400000 3 SET u8 4 4 SET u8 800200 5")
	if size := len(recorder.Drain()); size > 200 {
		t.Errorf("the record has %d bytes", size)
	}
}
