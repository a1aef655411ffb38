package reply

import (
	"slices"
	"strconv"

	"github.com/tidwall/redcon"

	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/data/num"
)

// Protocol versions, as used by HELLO.
const (
	RESP2 = 2
	RESP3 = 3
)

// Writer appends RESP replies to Buf. The zero value writes RESP2. Most methods append one complete value. The methods
// for aggregates append only a header, and the caller must then write the elements.
type Writer struct {
	Buf   []byte
	Proto uint8
	Errs  uint64 // number of error replies written so far
	// WaitForPosition is the log position on which the written replies depend, or 0 if there is none. They must not
	// leave the node until the log is committed up to that position. See package changelog.
	WaitForPosition uint64
	// Borrowed, if not nil, receives views of the strings that a read-only step returns, which avoids copying them.
	// The views point into the shard's memory and are valid until the saga program's next write.
	Borrowed *[][]byte
	Budget
}

// Resp3 reports whether the Writer produces RESP3.
func (w *Writer) Resp3() bool { return w.Proto == RESP3 }

// OK appends +OK.
func (w *Writer) OK() { w.Buf = redcon.AppendOK(w.Buf) }

// Simple appends a simple string. s must not contain a line break.
func (w *Writer) Simple(s string) {
	if w.admit(len(s)) {
		w.Buf = redcon.AppendString(w.Buf, s)
	}
}

// Error appends e as an error reply.
func (w *Writer) Error(e Error) {
	w.Errs++
	w.Buf = redcon.AppendError(w.Buf, string(e))
}

// Int appends an integer reply.
func (w *Writer) Int(n int64) {
	if !w.admit(0) {
		return
	}
	if n >= 0 && n <= 9 {
		w.Buf = append(w.Buf, ':', byte('0'+n), '\r', '\n')
		return
	}
	w.Buf = redcon.AppendInt(w.Buf, n)
}

// Bulk appends a bulk string.
func (w *Writer) Bulk(b []byte) {
	if !w.admit(len(b)) {
		return
	}
	w.bulkHeader(len(b))
	w.Buf = bulk.Append(w.Buf, b)
	w.Buf = append(w.Buf, '\r', '\n')
}

// BulkString appends a bulk string.
func (w *Writer) BulkString(s string) {
	if !w.admit(len(s)) {
		return
	}
	w.bulkHeader(len(s))
	if len(w.Buf)+len(s) > cap(w.Buf) {
		w.Buf = bulk.Reserve(w.Buf, len(s))
	}
	w.Buf = append(w.Buf, s...)
	w.Buf = append(w.Buf, '\r', '\n')
}

// BulkParts appends the concatenation of parts, whose lengths add up to size, as a bulk string.
func (w *Writer) BulkParts(parts [][]byte, size int) {
	if !w.admit(size) {
		return
	}
	w.bulkHeader(size)
	w.Buf = bulk.Reserve(w.Buf, size)
	for _, part := range parts {
		w.Buf = bulk.Append(w.Buf, part)
	}
	w.Buf = append(w.Buf, '\r', '\n')
}

// BulkInt appends n in decimal as a bulk string.
func (w *Writer) BulkInt(n int64) {
	var scratch [20]byte
	w.Bulk(strconv.AppendInt(scratch[:0], n, 10))
}

func (w *Writer) bulkHeader(n int) {
	w.Buf = append(w.Buf, '$')
	w.length(n)
}

// length appends n and a line break. Most replies are short, so lengths of up to two digits take a fast path,
// which redcon has only for one digit; see BenchmarkEncoders.
func (w *Writer) length(n int) {
	switch {
	case n < 10:
		w.Buf = append(w.Buf, byte('0'+n), '\r', '\n')
	case n < 100:
		w.Buf = append(w.Buf, byte('0'+n/10), byte('0'+n%10), '\r', '\n')
	default:
		w.Buf = strconv.AppendInt(w.Buf, int64(n), 10)
		w.Buf = append(w.Buf, '\r', '\n')
	}
}

// Null appends a null: $-1 in RESP2, or _ in RESP3.
func (w *Writer) Null() {
	if !w.admit(0) {
		return
	}
	if w.Resp3() {
		w.Buf = append(w.Buf, "_\r\n"...)
		return
	}
	w.Buf = redcon.AppendNull(w.Buf)
}

// NullArray appends a null array: *-1 in RESP2, or _ in RESP3.
func (w *Writer) NullArray() {
	if !w.admit(0) {
		return
	}
	if w.Resp3() {
		w.Buf = append(w.Buf, "_\r\n"...)
		return
	}
	w.Buf = append(w.Buf, "*-1\r\n"...)
}

// Array appends the header of an array of n elements.
func (w *Writer) Array(n int) { w.aggregate('*', n) }

// ArrayAt inserts the header of an array of n elements at offset in Buf. It is for callers that know the count only
// after writing the elements.
func (w *Writer) ArrayAt(offset, n int) {
	var head [24]byte
	w.Buf = slices.Insert(w.Buf, offset, redcon.AppendArray(head[:0], n)...)
}

// Map appends the header of a map of n pairs or, in RESP2, of an array of 2n elements.
func (w *Writer) Map(n int) {
	if w.Resp3() {
		w.aggregate('%', n)
		return
	}
	w.aggregate('*', 2*n)
}

// Set appends the header of a set of n elements or, in RESP2, of an array.
func (w *Writer) Set(n int) {
	if w.Resp3() {
		w.aggregate('~', n)
		return
	}
	w.aggregate('*', n)
}

// Push appends the header of a push message of n elements or, in RESP2, of an array.
func (w *Writer) Push(n int) {
	if w.Resp3() {
		w.aggregate('>', n)
		return
	}
	w.aggregate('*', n)
}

func (w *Writer) aggregate(kind byte, n int) {
	if !w.admit(0) {
		return
	}
	w.Buf = append(w.Buf, kind)
	w.length(n)
}

// Double appends a double, formatted as Redis does. In RESP2 it is a bulk string.
func (w *Writer) Double(f float64) {
	var scratch [num.MaxDoubleLen]byte
	w.DoubleText(num.AppendDouble(scratch[:0], f))
}

// DoubleText appends a double that has already been formatted.
func (w *Writer) DoubleText(text []byte) {
	if !w.Resp3() {
		w.Bulk(text)
		return
	}
	if !w.admit(len(text)) {
		return
	}
	w.Buf = append(w.Buf, ',')
	w.Buf = append(w.Buf, text...)
	w.Buf = append(w.Buf, '\r', '\n')
}

// Bool appends a boolean. In RESP2 it is the integer 1 or 0.
func (w *Writer) Bool(v bool) {
	switch {
	case w.Resp3() && v:
		w.Buf = append(w.Buf, "#t\r\n"...)
	case w.Resp3():
		w.Buf = append(w.Buf, "#f\r\n"...)
	case v:
		w.Int(1)
	default:
		w.Int(0)
	}
}

// BigNumber appends a number of any size, given as its decimal digits.
func (w *Writer) BigNumber(digits string) {
	if !w.Resp3() {
		w.BulkString(digits)
		return
	}
	w.Buf = append(w.Buf, '(')
	w.Buf = append(w.Buf, digits...)
	w.Buf = append(w.Buf, '\r', '\n')
}

// Verbatim appends a verbatim string with a three-letter format such as "txt". In RESP2 it is a plain bulk string.
func (w *Writer) Verbatim(format string, text []byte) {
	if !w.Resp3() {
		w.Bulk(text)
		return
	}
	if !w.admit(len(text)) {
		return
	}
	w.Buf = append(w.Buf, '=')
	w.length(len(text) + len(format) + 1)
	w.Buf = append(w.Buf, format...)
	w.Buf = append(w.Buf, ':')
	w.Buf = append(w.Buf, text...)
	w.Buf = append(w.Buf, '\r', '\n')
}

// Raw appends replies that are already encoded.
func (w *Writer) Raw(b []byte) {
	if w.admit(len(b)) {
		w.Buf = bulk.Append(w.Buf, b)
	}
}
