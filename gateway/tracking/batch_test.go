package tracking

import (
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// changesTo returns one change per character of keys, using that character as the key.
func changesTo(keys string) (changes []engine.Invalidation) {
	for key := range strings.SplitSeq(keys, "") {
		changes = append(changes, engine.Invalidation{Key: []byte(key)})
	}
	return changes
}

func wantKeys(t *testing.T, what string, changes []engine.Invalidation, want string) {
	t.Helper()
	var got []byte
	for _, c := range changes {
		got = append(got, c.Key...)
	}
	if string(got) != want {
		t.Errorf("%s: got keys %q, want %q", what, got, want)
	}
}

func TestBatchRestoresCommandOrder(t *testing.T) {
	var s batches
	b := s.open([]string{"c", "a", "b"})
	wantKeys(t, "not batched", s.absorb(changesTo("bxac"), false), "x")
	wantKeys(t, "not batched", s.absorb(changesTo("ba"), true), "")
	changes, broadcast := s.close(b)
	wantKeys(t, "for readers", changes, "cab")
	wantKeys(t, "for BCAST clients", broadcast, "ab")
	wantKeys(t, "after the batch", s.absorb(changesTo("a"), false), "a")
}

func TestKeyStaysInFirstBatch(t *testing.T) {
	var s batches
	first, second := s.open([]string{"a"}), s.open([]string{"a", "b"})
	s.absorb(changesTo("ab"), false)
	changes, _ := s.close(second)
	wantKeys(t, "second batch", changes, "b")
	s.absorb(changesTo("a"), false)
	changes, _ = s.close(first)
	wantKeys(t, "first batch", changes, "aa")
}

func TestBatchLimits(t *testing.T) {
	var s batches
	keys := make([]string, maxBatchedKeys)
	for i := range keys {
		keys[i] = strconv.Itoa(i)
	}
	s.open(keys)
	if s.Batch([]string{"a"}) != nil {
		t.Error("a batch was opened beyond maxBatchedKeys")
	}
	wantKeys(t, "overflow", s.absorb(changesTo(strings.Repeat("0", 2*maxBatchedKeys+1)), false), "0")
}

func TestUnfinishedBatchIsDeliveredOnce(t *testing.T) {
	flushed := make(chan struct{}, 2)
	s := batches{flush: func(_, _ []engine.Invalidation) { flushed <- struct{}{} }}
	flush := s.Batch([]string{"a"})
	<-flushed // wait for the timer to flush the batch
	flush()
	if len(flushed) > 0 {
		t.Error("the batch was delivered twice")
	}
}
