package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/txn"
)

// A keyspace's data and changes are transferred as operations. A SnapshotScan or a Recorder writes them, and an Import
// applies them in order. An operation is a one-byte code followed by its arguments: numbers are uvarints, and byte
// strings are prefixed with their length plus one. The codes must never change, because the source and target of a move
// may run different versions.
const (
	// opDatabases is followed by one byte per database. Byte i is the number of the database that moves to index i, or
	// emptyDB. Databases that are not listed are flushed.
	opDatabases = 1
	// opDelete is followed by a key.
	opDelete = 3
	// opPut is followed by a key, kind and form, expiry, access clock and content.
	opPut = 4
	// opOpen is followed by a key, kind and form, expiry, access clock, a byte that is 1 to start a fresh value, and,
	// for a list, its ListObject.Fill. It opens the key: subsequent operations from opBytes to opReplace, as well as
	// opCount and opField, apply to its value.
	opOpen    = 5
	opBytes   = 6  // string or byte value: offset, bytes
	opElement = 8  // table: name, value
	opDrop    = 9  // table: name
	opItem    = 10 // list: element to append
	opInsert  = 11 // list: index, element
	opRemove  = 12 // list: index, count
	opReplace = 13 // list: index, element
	opRename  = 14 // source key, destination key (which must not exist)
	opExpire  = 15 // key, expiry
	opCount   = 16 // expected number of elements in the table
	// opPatch modifies an existing small collection. It is followed by a key, kind and form, expiry, access clock, and
	// the output of appendPatch. See Recorder.MinPatchBytes.
	opPatch = 17
	opTxns  = 18 // operations for txn.Tables.Apply
	// opField is an opElement for a field of a large hash that has an expiry. It is followed by name, value and expiry.
	opField = 19
	// opKeyPatterns is followed by the encoded key patterns that apply to the subsequent operations.
	opKeyPatterns = 20
	// opReserve is followed by the number of bytes to which the open string is going to grow. It is only a hint.
	opReserve = 21
	// opStaged is followed by a saga and an attempt number, and stands for the operations that this attempt has staged.
	opStaged = 22
	// opBacklog is followed by an operation for backlog.Backlog.Apply.
	opBacklog = 23
	// opStandbyPosition is followed by the argument of Keyspace.SetStandbyPosition.
	opStandbyPosition = 24
	// opResize is followed by the new length of the open byte value, which is truncated or padded with zeros, or of the
	// open string, which is padded.
	opResize = 25
	// opSplice is followed by the name of a part of the open value, an offset, a length, and the bytes that replace
	// that range.
	opSplice = 26
	// opDefinitions is followed by the output of Definitions.Diff.
	opDefinitions = 27
)

// AppendStaged appends an operation that makes an Import apply the result of txn.Tables.Staged.
func AppendStaged(dst []byte, a txn.Attempt) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(append(dst, opStaged), a.Saga), a.Number)
}

// AppendTxnOps appends an operation that makes an Import pass ops to txn.Tables.Apply.
func AppendTxnOps(dst, ops []byte) []byte { return bulk.Append(AppendTxnHeader(dst, len(ops)), ops) }

// AppendTxnHeader appends the part of AppendTxnOps that precedes n bytes of ops. It has at most MaxTxnHeaderBytes.
func AppendTxnHeader(dst []byte, n int) []byte { return appendTextLength(append(dst, opTxns), n) }

// MaxTxnHeaderBytes is the most that AppendTxnHeader appends.
const MaxTxnHeaderBytes = 1 + binary.MaxVarintLen64

// Forms of values other than strings. For a string, the form is its encoding.
const (
	formPacked   = iota // a small collection, as stored in its record
	formElements        // the elements of a table or a list
	formFields          // like formElements, with an expiry after each element
	formBytes           // a byte value
)

// emptyDB stands for an empty database in opDatabases.
const emptyDB = 0xFF

// TableObject is a large value whose elements are the records of a table.
type TableObject interface {
	NamedObject
	Table() *data.Table
}

// ListObject is a large list. Callers must pass valid indexes.
type ListObject interface {
	Object
	Fill() int
	// Items calls f for each element starting at index i, until f returns false. An element is valid only during the
	// call.
	Items(i int, f func(text []byte) bool)
	InsertAt(ks *Keyspace, i int, val []byte)
	RemoveAt(ks *Keyspace, i, n int)
	ReplaceAt(ks *Keyspace, i int, val []byte)
}

// Maker creates the values of one Kind for an Import.
type Maker struct {
	// Packed reports whether bytes from the network are a valid small collection of this kind.
	Packed func(content []byte) bool
	// Bytes is set if the values of this kind are byte values, and reports whether commands can safely use one. It is
	// called after each change that comes from an archive, so it should examine only the value's structure.
	Bytes func(content []byte) bool
	// Table and List create an empty large value.
	Table func(ks *Keyspace) NamedObject
	List  func(fill int) ListObject
}

// Makers holds the Maker for each Kind except String. The Maker of an unknown kind is zero, and rejects every value.
type Makers [MaxKinds]Maker

// NewReplacement returns an empty keyspace with the same slots and settings as ks, for use as its replacement. The new
// keyspace's time is not set.
func (ks *Keyspace) NewReplacement(seed uint64) *Keyspace {
	fresh := ks.NewReplacementFor(ks.first, ks.count, seed)
	fresh.patterns = ks.patterns
	return fresh
}

// NewReplacementFor is like NewReplacement, but the result has the slots [first, first+count) and no key patterns.
func (ks *Keyspace) NewReplacementFor(first, count int, seed uint64) *Keyspace {
	fresh := New(first, count, seed)
	fresh.ActiveExpiryOff, fresh.accessPolicy, fresh.uses = ks.ActiveExpiryOff, ks.accessPolicy, ks.uses
	fresh.Paused = ks.Paused
	return fresh
}

// Params returns the arguments to pass to New to create a keyspace with the same slots and hash function.
func (ks *Keyspace) Params() (first, count int, seed uint64) { return ks.first, ks.count, ks.seed }

// position returns the key's position in Scan order.
func (k *Key) position() uint64 {
	return uint64(k.Slot)<<data.ScanBits | k.Hash>>(64-data.ScanBits)
}

func (ks *Keyspace) scanEnd() uint64 { return uint64(ks.first+ks.count) << data.ScanBits }

// appendText appends len(text)+1 as a uvarint, followed by text.
func appendText(dst, text []byte) []byte {
	return bulk.Append(appendTextLength(dst, len(text)), text)
}

// appendTextLength appends what precedes a text of n bytes.
func appendTextLength(dst []byte, n int) []byte { return binary.AppendUvarint(dst, uint64(n)+1) }

// largeStringBytes is the length from which copying a string costs more than the rest of its operation.
const largeStringBytes = 4 << 10

// LargeStringBytes returns the total length of the large strings that the operations at the start of ops store.
// Applying those bytes takes only a copy, so it is much faster than applying the same amount of other operations. ops
// may be malformed.
func LargeStringBytes(ops []byte) (total int) {
	for in := (opReader{rest: ops}); len(in.rest) > 0 && in.byte() == opPut; {
		in.byte()       // database
		in.byteString() // key
		if a, _ := formOf(in.byte()); a.kind != String {
			break
		}
		in.number() // expiry
		in.number() // access clock
		if n := len(in.byteString()); n >= largeStringBytes {
			total += n
		}
	}
	return total
}

// opReader parses operations. After malformed input it sets failed, and all further reads return zero values.
type opReader struct {
	rest   []byte
	failed bool
}

func (r *opReader) fail() {
	r.rest, r.failed = nil, true
}

func (r *opReader) byte() byte {
	if len(r.rest) == 0 {
		r.fail()
		return 0
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return b
}

func (r *opReader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// index reads a number that must not exceed limit.
func (r *opReader) index(limit int) int {
	n := r.number()
	if limit < 0 || n > uint64(limit) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *opReader) bytes(n int) []byte {
	if n > len(r.rest) {
		r.fail()
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// byteString reads a length-prefixed byte string without copying it.
func (r *opReader) byteString() []byte {
	n := r.number()
	if n == 0 || n > uint64(len(r.rest))+1 {
		r.fail()
		return nil
	}
	return r.bytes(int(n - 1))
}

// ScanBatch calls f for the next elements of o from position pos, as data.Table.Scan does. It visits about n elements,
// but fewer if they are long, so that the caller can check the size of its output at least every megabyte or so.
func (ks *Keyspace) ScanBatch(o TableObject, pos uint64, n int, f func(data.Ref)) (next uint64, done bool) {
	const batchBytes = 1 << 20
	if most := 1 + batchBytes*o.Len()/int(o.MemBytes()); most < n && o.MemBytes() > batchBytes {
		return o.Table().ScanPage(ks.Arena, ks.Hasher(), pos, most, f)
	}
	return o.Table().Scan(ks.Arena, ks.Hasher(), pos, n, f)
}
