package bytevalue

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

func (t *Type) readRDB(d *codec.Decoder) {
	if d.ModuleVersion != t.Version {
		d.FailModuleVersion()
		return
	}
	if !t.readItems(d) || d.Length() != codec.ModuleEnd {
		d.Fail("invalid value of the type %s", t.Name)
	}
}

func (t *Type) readItems(d *codec.Decoder) (valid bool) {
	d.OpenByteValue()
	if t.Stream != nil {
		return t.Stream(d)
	}
	val := t.Read(d)
	if d.Err() != nil || len(val) > MaxBuffered || !t.Valid(val) {
		return false
	}
	d.PutBytes(0, val)
	return true
}

// Append appends part to the value that Type.Read is building. If the result would be too large, it fails the read and
// returns val.
func Append(d *codec.Decoder, val, part []byte) []byte {
	size := len(val) + len(part)
	if size > MaxBuffered {
		d.Fail("the value exceeds the limit of %d bytes", MaxBuffered)
	}
	if !d.CheckFits(size) {
		return val
	}
	return bulk.Append(val, part)
}

func (t *Type) writeRDB(e *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	dst, val := codec.AppendModuleID(dst, t.Name, t.Version), ks.Arena.Val(r)
	if len(val) > codec.MaxCompressed {
		return dst, true
	}
	return t.writeMoreRDB(e, dst, &codec.Cursor{Text: val}, math.MaxInt)
}

// writeMoreRDB writes the next piece. The cursor's position combines Writer.done and Writer.offset.
func (t *Type) writeMoreRDB(e *codec.Encoder, dst []byte, c *codec.Cursor, end int) (out []byte, more bool) {
	const stride = keyspace.MaxByteValue
	w := Writer{encoder: e, dst: dst, done: int(c.Pos / stride), offset: int(c.Pos % stride)}
	// A piece has at least one byte for each item that it skips, because skipping would otherwise take quadratic time.
	w.end = max(end, len(dst)+w.done+1)
	t.Write(&w, c.Text)
	if w.done == w.seen {
		return append(w.dst, codec.ModuleEnd), false
	}
	c.Pos = uint64(w.done)*stride + uint64(w.offset)
	return w.dst, true
}

// Writer encodes the items of a module's RDB value. It ignores those that are outside the current piece of the output.
type Writer struct {
	encoder *codec.Encoder
	dst     []byte
	end     int // the length of dst at which the piece is full
	seen    int // the number of items that have been passed to the Writer
	done    int // the number of items that this piece and the earlier ones have completed
	offset  int // the number of bytes that they have written of the next item, which is then a long string
}

// next counts an item and reports whether it belongs to the current piece.
func (w *Writer) next() bool {
	w.seen++
	return w.seen > w.done && len(w.dst) < w.end
}

// Number writes an integer. Redis tags signed integers in the same way as unsigned ones.
func (w *Writer) Number(n uint64) {
	if w.next() {
		w.dst = codec.AppendModuleNumber(w.dst, n)
		w.done++
	}
}

// Double writes a float.
func (w *Writer) Double(f float64) {
	if w.next() {
		w.dst = binary.LittleEndian.AppendUint64(append(w.dst, codec.ModuleDouble), math.Float64bits(f))
		w.done++
	}
}

// Text writes a string.
func (w *Writer) Text(b []byte) {
	if !w.next() {
		return
	}
	if len(b) <= codec.MaxCompressed {
		w.dst = w.encoder.ModuleText(w.dst, b)
		w.done++
		return
	}
	n := min(len(b)-w.offset, w.end-len(w.dst))
	if w.offset == 0 {
		w.dst = codec.AppendLength(append(w.dst, codec.ModuleString), uint64(len(b)))
	}
	w.dst = bulk.Append(w.dst, b[w.offset:][:n])
	w.offset += n
	if w.offset == len(b) {
		w.done, w.offset = w.done+1, 0
	}
}
