package replay

import (
	"testing"

	"github.com/troupedb/troupe/shard/changelog"
)

// The commit of a large saga is a short record, and much to do: not for an event loop.
func TestLargeCommitIsNotCarriedOutAtOnce(t *testing.T) {
	for _, size := range []int{maxAtOnce, maxAtOnce + 1} {
		r, id := New(nil, true), changelog.Saga{ID: 1, Attempt: 1}
		prepared := changelog.AppendSaga(nil, changelog.Prepared, id, nil, []changelog.Part{{Epoch: 1, Operations: make([]byte, size)}})
		if err := r.Records(prepared, uint64(len(prepared))); err != nil {
			t.Fatal(err)
		}
		commit := changelog.AppendSaga(nil, changelog.Committed, id, nil, nil)
		if done, err := r.Now(commit, uint64(len(prepared)+len(commit))); err != nil || done != (size <= maxAtOnce) {
			t.Errorf("%d bytes: done %v, %v", size, done, err)
		}
		r.Close()
	}
}
