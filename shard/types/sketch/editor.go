package sketch

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Editor holds a byte value in reused memory, so that a command can pass it as an interface without an allocation.
type Editor struct{ keyspace.ByteValue }

// NewEditor returns an Editor for the value of the command's key. The command must close it.
func NewEditor(c *engine.Ctx, v keyspace.ByteValue) *Editor {
	e := engine.Scratch[Editor](c)
	e.ByteValue = v
	return e
}

// Close drops the reference to the value.
func (e *Editor) Close() { *e = Editor{} }
