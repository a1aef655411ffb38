package search

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/search/index"
)

// allowance limits the indexing that one commit or one step of a backfill does. Any number of indexes and fields can
// read the same value, so a small write could otherwise take minutes and gigabytes. A commit cannot fail, and a replica
// cannot refuse it, so it leaves whatever exceeds its allowance to a backfill.
type allowance struct {
	work  int   // what is left, in the units of a work.Budget
	grown int64 // the bytes that the indexes have gained at most, of which the node's ledger does not know yet
}

const (
	// A commit may do commitWork, which takes about 50 ms, and more for each byte of its documents. That is enough for
	// about ten indexes of all their text, up to about 200 ms for a document.
	commitWork      = 1 << 20
	workPerByte     = 32
	maxDocumentWork = 1 << 22
	// uncheckedBytes is the growth that a commit is allowed however full the node is.
	uncheckedBytes = 128 << 10
)

// addDocuments raises the allowance for documents with the given total size.
func (a *allowance) addDocuments(count int, bytes int64) {
	a.work += min(int(bytes)*workPerByte, count*maxDocumentWork)
}

// grow counts a record that takes the given number of bytes more than its key's previous one, unless it does not fit.
func (a *allowance) grow(memory *engine.Memory, record *index.Record, bytes int) (fits bool) {
	if bytes <= 0 {
		return true
	}
	grown := a.grown + int64(bytes+record.NewTermBytes())
	if grown > uncheckedBytes && !memory.Fits(grown) {
		return false
	}
	a.grown = grown
	return true
}
