package rdb

import (
	"encoding/binary"
	"fmt"
	"io"
)

// Writer writes an RDB file. What is written goes out at once, in the pieces in which it comes.
type Writer struct {
	out io.Writer
	crc uint64
	n   int64
	err error
	e   Encoder
}

// NewWriter begins a file.
func NewWriter(out io.Writer) *Writer {
	w := &Writer{out: out}
	w.write(fmt.Appendf(nil, "REDIS%04d", Version))
	return w
}

func (w *Writer) write(b []byte) {
	if w.err == nil {
		var n int
		n, w.err = w.out.Write(b)
		w.n += int64(n)
		w.crc = checksum(w.crc, b)
	}
}

// Aux writes a property of the file, as redis-ver, redis-bits, ctime and used-mem. Readers pass over those
// that they do not know.
func (w *Writer) Aux(name, value string) {
	w.write(w.e.text(w.e.text([]byte{opAux}, []byte(name)), []byte(value)))
}

// Database begins the keys of a database. keys and volatile are about how many it has, and how many of them
// expire.
func (w *Writer) Database(db, keys, volatile int) {
	b := append(appendLength([]byte{opDatabase}, uint64(db)), opResize)
	w.write(appendLength(appendLength(b, uint64(keys)), uint64(volatile)))
}

// Write adds what an Encoder has written of the present database's keys. Only whole keys may follow each
// other.
func (w *Writer) Write(keys []byte) (int, error) {
	w.write(keys)
	return len(keys), w.err
}

// Bytes returns how many bytes were written.
func (w *Writer) Bytes() int64 { return w.n }

// Close ends the file, and returns the first error of out. It does not close out.
func (w *Writer) Close() error {
	w.write([]byte{opEnd})
	w.write(binary.LittleEndian.AppendUint64(nil, w.crc))
	return w.err
}
