package txn

import (
	"cmp"
	"maps"
	"slices"

	"github.com/troupedb/troupe/shard/data/bulk"
)

// A transaction that stores a large value stages its changes: it logs them in chunks while it is still running, so that
// its commit is not one long record behind which other clients have to wait. Staged changes have no effect of their
// own. The changes that the transaction commits or prepares begin with a reference to them.

// Attempt identifies one run of a saga, which may not have an ID yet.
type Attempt struct{ Saga, Number uint64 }

func compareAttempts(a, b Attempt) int {
	return cmp.Or(cmp.Compare(a.Saga, b.Saga), cmp.Compare(a.Number, b.Number))
}

func appendAttempt(dst []byte, a Attempt) []byte {
	return appendUint(appendUint(dst, a.Saga), a.Number)
}

func (r *reader) attempt() Attempt { return Attempt{Saga: r.uint(), Number: r.uint()} }

// Stage adds a chunk to the staged changes of an attempt, and takes ownership of its memory. It returns the operation
// that must be logged.
func (t *Tables) Stage(a Attempt, chunk []byte) (op []byte) {
	t.addStaged(a, chunk)
	return appendStage(nil, a, chunk)
}

func appendStage(dst []byte, a Attempt, chunk []byte) []byte {
	return bulk.Append(appendUint(appendAttempt(append(dst, opStage), a), uint64(len(chunk))), chunk)
}

// Staged returns the chunks that an attempt has staged, in order. They must not be modified.
func (t *Tables) Staged(a Attempt) [][]byte { return t.staged[a] }

// StagedBytes returns the total size of the staged changes.
func (t *Tables) StagedBytes() (n int) {
	for _, chunks := range t.staged {
		for _, chunk := range chunks {
			n += len(chunk)
		}
	}
	return n
}

// Unstage deletes the staged changes of an attempt. It returns the operation that must be logged, or nil if there were
// none.
func (t *Tables) Unstage(a Attempt) (op []byte) {
	if t.staged[a] == nil {
		return nil
	}
	t.deleteStaged(a)
	return appendAttempt([]byte{opUnstage}, a)
}

// DropStaged deletes the staged changes of the attempts that are no longer running on the shard. A prepared attempt
// counts as running.
func (t *Tables) DropStaged(running func(Attempt) bool, out *Actions) {
	for _, a := range t.stagedAttempts() {
		if !running(a) {
			out.Log = append(out.Log, t.Unstage(a)...)
		}
	}
}

func (t *Tables) stagedAttempts() []Attempt {
	if len(t.staged) == 0 { // This is the usual case, and sorting would allocate.
		return nil
	}
	return slices.SortedFunc(maps.Keys(t.staged), compareAttempts)
}

func (t *Tables) addStaged(a Attempt, chunk []byte) {
	if t.staged == nil {
		t.staged = map[Attempt][][]byte{}
	}
	t.staged[a] = append(t.staged[a], chunk)
	t.chunks++
	t.version++
}

func (t *Tables) deleteStaged(a Attempt) {
	t.chunks -= len(t.staged[a])
	delete(t.staged, a)
	t.version++
}
