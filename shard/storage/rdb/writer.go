package rdb

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// Writer writes an RDB file. It does not buffer, so each call writes directly to the underlying writer.
type Writer struct {
	out     io.Writer
	version int // in the header
	crc     uint64
	n       int64
	err     error
	e       codec.Encoder
}

// NewWriter writes the file header to out and returns a Writer for the rest. out must be empty.
//
// A file has the oldest version that can hold its values, so that old servers can read it. That version is known only
// at the end, so Close may have to overwrite the header. If out is not an io.WriterAt, the file has version Newest,
// and must not be written for Valkey.
func NewWriter(out io.Writer) *Writer {
	w := &Writer{out: out, version: Newest}
	if _, ok := out.(io.WriterAt); ok {
		w.version = Version
	}
	w.write(header(w.version))
	return w
}

// header returns the start of a file, which has the same length for every version.
func header(version int) []byte {
	if version >= codec.FirstValkey {
		return fmt.Appendf(nil, "VALKEY%03d", version)
	}
	return fmt.Appendf(nil, "REDIS%04d", version)
}

func (w *Writer) write(b []byte) {
	if w.err == nil {
		var n int
		n, w.err = w.out.Write(b)
		w.n += int64(n)
		w.crc = codec.Checksum(w.crc, b)
	}
}

// Aux writes an auxiliary field, such as redis-ver, redis-bits, ctime or used-mem. Readers skip fields that they do not
// know.
func (w *Writer) Aux(name, value string) {
	w.write(w.e.Text(w.e.Text([]byte{opAux}, []byte(name)), []byte(value)))
}

// Database starts the keys of database db. keys and volatile are size hints: the total number of keys, and the number
// of keys with an expiry.
func (w *Writer) Database(db, keys, volatile int) {
	b := append(codec.AppendLength([]byte{opDatabase}, uint64(db)), opResize)
	w.write(codec.AppendLength(codec.AppendLength(b, uint64(keys)), uint64(volatile)))
}

// Write writes Encoder output for keys of the current database. The chunks of different keys must not be interleaved.
func (w *Writer) Write(keys []byte) (int, error) {
	w.write(keys)
	return len(keys), w.err
}

// Bytes returns the number of bytes written so far.
func (w *Writer) Bytes() int64 { return w.n }

// Close writes the end of the file and returns the first write error, if any. It does not close the underlying writer.
// version is the highest Encoder.Version among the Encoders that produced the keys.
func (w *Writer) Close(version int) error {
	if version > w.version && w.err == nil {
		_, w.err = w.out.(io.WriterAt).WriteAt(header(version), 0)
		w.crc = codec.ReplacePrefix(w.crc, w.n, header(w.version), header(version))
	}
	w.write([]byte{opEnd})
	w.write(binary.LittleEndian.AppendUint64(nil, w.crc))
	return w.err
}
