package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
)

// Data and changes of a keyspace travel as operations. A Walk or a Recorder writes them, and an Import
// carries them out in order. An operation is a byte and its arguments: numbers are uvarints, texts
// follow their length. The codes of operations must never change, as nodes of two versions may be the
// ends of a move.
const (
	// opDatabases: for each database its number so far, or nowhere if it is to be empty. Databases that
	// are not named are emptied.
	opDatabases = 1
	// opDelete: key.
	opDelete = 3
	// opPut: key, kind and form, expiry, clock, content.
	opPut = 4
	// opOpen: key, kind and form, expiry, clock, 1 if the value begins anew, fill of a list. The following
	// operations from opBytes to opReplace, and opCount, are on this key.
	opOpen    = 5
	opBytes   = 6  // of a string: offset, bytes
	opElement = 8  // of a table: name, value
	opDrop    = 9  // of a table: name
	opItem    = 10 // of a list: the next element
	opInsert  = 11 // of a list: index, element
	opRemove  = 12 // of a list: index, how many
	opReplace = 13 // of a list: index, element
	opRename  = 14 // key, key: the value and expiry of the first move to the second, which does not exist
	opExpire  = 15 // key, expiry
	opCount   = 16 // how many elements the table has now
	// opPatch: key, kind and form, expiry, clock of a small collection that the key has already, and what appendPatch writes.
	opPatch = 17
)

// Forms of values that are not strings. A string has its encoding instead.
const (
	formPacked   = iota // a small collection, as in its record
	formElements        // elements, of a table or a list
)

// nowhere stands for a database that is empty.
const emptyDB = 0xFF

// Tabled is a large value whose elements are the records of a table.
type TableObject interface {
	NamedObject
	Table() *data.Table
}

// Sequenced is a large list. Callers pass valid indexes only.
type ListObject interface {
	Object
	Fill() int
	// Items calls f with the elements from element i on, until f returns false. They are valid during
	// the call.
	Items(i int, f func(text []byte) bool)
	InsertAt(ks *Keyspace, i int, val []byte)
	RemoveAt(ks *Keyspace, i, n int)
	ReplaceAt(ks *Keyspace, i int, val []byte)
}

// Maker makes the values of a kind for an Import.
type Maker struct {
	// Packed tells whether bytes from the network are a valid small collection of this kind.
	Packed func(content []byte) bool
	// Table and List make an empty large value.
	Table func(ks *Keyspace) NamedObject
	List  func(fill int) ListObject
}

// Makers has the Maker of each Kind but String.
type Makers [Stream + 1]Maker

// Successor returns an empty keyspace with the slots and settings of ks, which it is to
// replace. Its time has not begun.
func (ks *Keyspace) NewReplacement(seed uint64) *Keyspace {
	s := New(ks.first, ks.count, seed)
	s.ActiveExpiryOff, s.accessPolicy, s.uses = ks.ActiveExpiryOff, ks.accessPolicy, ks.uses
	s.Paused = ks.Paused
	return s
}

// Origin returns the arguments of New, for a keyspace with the same slots and hashes at another node.
func (ks *Keyspace) Params() (first, count int, seed uint64) { return ks.first, ks.count, ks.seed }

// position returns the key's position in the order of Scan.
func (k *Key) position() uint64 {
	return uint64(k.Slot)<<data.ScanBits | k.Hash>>(64-data.ScanBits)
}

func (ks *Keyspace) scanEnd() uint64 { return uint64(ks.first+ks.count) << data.ScanBits }

// appendText appends the length of a text plus one, and the text.
func appendText(dst, text []byte) []byte {
	return bulk.Append(binary.AppendUvarint(dst, uint64(len(text))+1), text)
}

// cutter parses operations. After something malformed, bad is set, and all that follows is empty.
type opReader struct {
	rest []byte
	bad  bool
}

func (c *opReader) fail() {
	c.rest, c.bad = nil, true
}

func (c *opReader) byte() byte {
	if len(c.rest) == 0 {
		c.fail()
		return 0
	}
	b := c.rest[0]
	c.rest = c.rest[1:]
	return b
}

func (c *opReader) number() uint64 {
	n, size := binary.Uvarint(c.rest)
	if size <= 0 {
		c.fail()
		return 0
	}
	c.rest = c.rest[size:]
	return n
}

// index returns a number, which must not be more than limit.
func (c *opReader) index(limit int) int {
	n := c.number()
	if limit < 0 || n > uint64(limit) {
		c.fail()
		return 0
	}
	return int(n)
}

func (c *opReader) bytes(n int) []byte {
	if n > len(c.rest) {
		c.fail()
		return nil
	}
	b := c.rest[:n:n]
	c.rest = c.rest[n:]
	return b
}

// text returns a text, without a copy.
func (c *opReader) text() []byte {
	n := c.number()
	if n == 0 || n > uint64(len(c.rest))+1 {
		c.fail()
		return nil
	}
	return c.bytes(int(n - 1))
}
