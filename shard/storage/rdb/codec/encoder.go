package codec

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Encoder appends strings and other parts of values. The zero value is ready for use. It is not safe for concurrent
// use.
type Encoder struct {
	// NoCompression disables LZF compression of strings.
	NoCompression bool
	// Target is the server that will read the output.
	Target Target
	// File is set if the output is a whole data set. Unlike a payload, it keeps the references between keys.
	File bool
	// Pack is a buffer in which a Codec may build a listpack.
	Pack listpack.Pack

	lzf         compressor
	compressBuf []byte
	refs        []data.Ref
}

// Reset makes the Encoder's output independent of what it has encoded so far, but keeps its buffers. The output
// otherwise depends on the longest earlier string, which has determined the size of the compressor's hash table.
func (e *Encoder) Reset() { e.lzf.last = e.lzf.last[:0] }

// LargestBuffer returns the size in bytes of the largest buffer whose size depends on the values.
func (e *Encoder) LargestBuffer() int { return max(cap(e.Pack), cap(e.compressBuf)) }

// Cursor tracks the progress of encoding a large value. The value must not change until it is fully encoded.
type Cursor struct {
	KS     *keyspace.Keyspace
	Text   []byte          // the value, if it is a string or a byte value
	Object keyspace.Object // the value, if it is a collection
	Pos    uint64          // defined by the Codec; it starts at 0 and stays below 1<<63 - 1
}

// Always returns a Codec.TypeOf for a data type that writes only one format.
func Always(rdbType byte) func(*keyspace.Keyspace, data.Ref) byte {
	return func(*keyspace.Keyspace, data.Ref) byte { return rdbType }
}

// WritePackedOrLen is a Codec.Write that writes a small collection as one string, and starts a large one with its
// number of elements.
func WritePackedOrLen(e *Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	if o := ks.Object(r); o != nil {
		return AppendLength(dst, uint64(o.Len())), true
	}
	return e.Text(dst, ks.Arena.Val(r)), false
}

// scanBatch is the number of table elements that are encoded at a time.
const scanBatch = 128

// WriteElements returns a Codec.WriteMore for a keyspace.TableObject, which calls element for each element.
func WriteElements(
	element func(e *Encoder, dst, name, val []byte) []byte,
) func(*Encoder, []byte, *Cursor, int) ([]byte, bool) {
	return func(e *Encoder, dst []byte, c *Cursor, end int) ([]byte, bool) {
		return e.Records(dst, c, end, func(dst []byte, r data.Ref) []byte {
			return element(e, dst, c.KS.Arena.Key(r), c.KS.Arena.Val(r))
		})
	}
}

// Records is like the result of WriteElements, but passes each element to write as a record.
func (e *Encoder) Records(
	dst []byte, c *Cursor, end int, write func(dst []byte, r data.Ref) []byte,
) (out []byte, more bool) {
	table, done := c.Object.(keyspace.TableObject), false
	for !done && len(dst) < end {
		e.refs = e.refs[:0]
		c.Pos, done = c.KS.ScanBatch(table, c.Pos, scanBatch, func(r data.Ref) { e.refs = append(e.refs, r) })
		for _, r := range e.refs {
			dst = write(dst, r)
		}
	}
	return dst, !done
}
