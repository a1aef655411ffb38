package sketch

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Editor changes a byte value for a command that may edit the same ranges many times. Once the edits have cost the
// journal more than a copy of the value would, it reports the whole value and no further edits within it.
type Editor struct {
	keyspace.ByteValue
	overhead int // the approximate bytes that the journal needs for an edit, besides its content
	credit   int // the bytes that further edits may cost
	reported int // the length of the prefix that has been reported as a whole
}

const (
	undoEntryBytes = 64
	minCreditBytes = 1 << 20
)

// NewEditor returns an Editor for the value of the command's key. The command must close it.
func NewEditor(c *engine.Ctx, v keyspace.ByteValue) *Editor {
	e := engine.Scratch[Editor](c)
	*e = Editor{ByteValue: v, overhead: undoEntryBytes + len(c.Key.Name), credit: max(len(v.Bytes()), minCreditBytes)}
	return e
}

// Edit is like keyspace.ByteValue.Edit.
func (e *Editor) Edit(from, to int) []byte {
	if to <= e.reported {
		return e.Bytes()[from:to]
	}
	e.credit -= e.overhead + to - from
	if e.credit >= 0 {
		return e.ByteValue.Edit(from, to)
	}
	size := len(e.Bytes())
	e.reported, e.credit = size, size
	return e.ByteValue.Edit(0, size)[from:to]
}

// Close drops the reference to the value.
func (e *Editor) Close() { *e = Editor{} }
