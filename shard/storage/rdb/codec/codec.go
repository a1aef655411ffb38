package codec

import (
	"errors"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Codec reads and writes the values of one data type.
type Codec struct {
	// Formats lists every format that the data type reads, which includes those that it writes.
	Formats []Format
	// TypeOf returns the Format.Type in which the value of record r is written.
	TypeOf func(ks *keyspace.Keyspace, r data.Ref) byte
	// TypeFor, if not nil, replaces TypeOf for a data type whose format depends on the server that reads it.
	TypeFor func(target Target, ks *keyspace.Keyspace, r data.Ref) byte
	// Write appends the value of record r. For a large value it appends only the start and returns true, and WriteMore
	// then appends the rest.
	Write func(e *Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool)
	// WriteMore continues a large value until dst is approximately end bytes long, and advances the cursor. more is
	// false once the value is complete. It must keep no state other than Cursor.Pos between calls.
	WriteMore func(e *Encoder, dst []byte, c *Cursor, end int) (out []byte, more bool)
}

// Type returns the Format.Type in which the value of record r is written for the target.
func (c *Codec) Type(target Target, ks *keyspace.Keyspace, r data.Ref) byte {
	if c.TypeFor != nil {
		return c.TypeFor(target, ks, r)
	}
	return c.TypeOf(ks, r)
}

// Format is one way in which a value can be encoded.
type Format struct {
	// Type is the byte that precedes the key and the value.
	Type byte
	// Module is the name in the ID of a value whose Type is TypeModule. Read is called after that ID, and finds the
	// version of the module's encoding in Decoder.ModuleVersion.
	Module string
	// Version is the first RDB version that has the format. Redis and Valkey assign different meanings to the types
	// that are newer than LastShared.
	Version int
	// Read reads a value and appends the operations that create it to Decoder.Ops. It must charge what it decodes to
	// the budget, and report malformed input with Fail.
	Read func(d *Decoder)
}

const (
	// LastShared is the last RDB version that Redis and Valkey have in common.
	LastShared = 11
	// FirstValkey is the first version in Valkey's own numbering.
	FirstValkey = 80
)

// ErrUnsupported is wrapped by errors about features that Troupe does not support yet, such as certain value types.
//
//nolint:staticcheck // The text begins with a proper noun.
var ErrUnsupported = errors.New("Troupe does not support yet")
