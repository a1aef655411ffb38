package replay

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// The commit of a large saga is a short record that causes a lot of work, so it must not be applied on an event loop.
func TestLargeCommitIsNotAppliedInline(t *testing.T) {
	for _, size := range []int{maxInlineCommitBytes, maxInlineCommitBytes + 1} {
		r, id := New(nil, true), changelog.Saga{ID: 1, Attempt: 1}
		prepared := changelog.AppendSaga(nil, changelog.Prepared, id, nil,
			[]changelog.Part{{Epoch: 1, Operations: make([]byte, size)}})
		if err := r.Apply(prepared, uint64(len(prepared))); err != nil {
			t.Fatal(err)
		}
		commit := changelog.AppendSaga(nil, changelog.Committed, id, nil, nil)
		if done, err := r.TryApplyInline(commit, uint64(len(prepared)+len(commit))); err != nil ||
			done != (size <= maxInlineCommitBytes) {
			t.Errorf("%d bytes: TryApplyInline = %v, %v", size, done, err)
		}
		r.Close()
	}
}

// A partitioned node may lose a shard on which a saga is prepared, and learn of the commit only afterwards. The replay
// must ignore that shard's changes, because the shard's new primary applies them.
func TestCommitAfterShardMovedAway(t *testing.T) {
	for _, partial := range []bool{false, true} {
		r, id, log := New(nil, partial), changelog.Saga{ID: 1, Attempt: 1}, changelog.New()
		log.AddReader(func(_ *changelog.Reader, records []byte, end uint64) {
			prepared := changelog.AppendSaga(nil, changelog.Prepared, id, nil,
				[]changelog.Part{{Shard: 3, Epoch: 1, Operations: []byte{1}}})
			all := changelog.AppendSaga(append(prepared, records...), changelog.Committed, id, nil, nil)
			if err := r.Apply(all, uint64(len(all))); err != nil {
				t.Errorf("partial %v: %v", partial, err)
			}
		})
		ks, s := keyspace.New(0, 1, 1), log.Shard(3)
		defer ks.Close()
		s.AttachAtEpoch(ks, 1)
		s.LogClosed()
		log.Flush()
		if state, err := r.Finish(); err != nil || len(state.Outcomes) != 1 {
			t.Errorf("partial %v: %+v, %v", partial, state, err)
		}
	}
}

func TestExpiredOutcomesAreNotRecovered(t *testing.T) {
	r, log := New(nil, false), changelog.New()
	log.AddReader(func(_ *changelog.Reader, records []byte, end uint64) {
		if err := r.Apply(records, end); err != nil {
			t.Error(err)
		}
	})
	for id := range uint64(1000) {
		log.LogCommitAgain(changelog.Saga{ID: id, Attempt: 1})
	}
	needed, concurrent, later :=
		changelog.Saga{ID: 7, Attempt: 1}, changelog.Saga{ID: 1000, Attempt: 1}, changelog.Saga{ID: 1001, Attempt: 1}
	log.ExpireOutcomes(func() []changelog.Saga {
		log.LogCommitAgain(concurrent) // commits just after the list was built
		return []changelog.Saga{needed}
	})
	log.LogCommitAgain(later)
	log.Flush()
	state, err := r.Finish()
	if err != nil {
		t.Fatal(err)
	}
	var got []changelog.Saga
	for _, o := range state.Outcomes {
		got = append(got, o.Saga)
	}
	if want := []changelog.Saga{concurrent, needed, later}; !slices.Equal(got, want) {
		t.Errorf("recovered %d outcomes, want %v", len(got), want)
	}
}
