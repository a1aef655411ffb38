package reply

import (
	"bytes"
	"math"
)

// A short request can ask for a reply that is far larger than the whole data set, for example by naming one value many
// times. The Writer bounds such replies, so commands need no checks of their own. Between Limit and EndLimit, it drops
// whatever does not fit and records that the limit was exceeded. The code that set the limit then discards the
// incomplete reply.

// Undone ends the text of an error for a limit on work or memory that Redis does not have. A client that was written
// for Redis does not expect such an error, so Troupe undoes the whole transaction or script and replies with the error
// alone.
const Undone = "; nothing was done"

// LimitError returns the error in out if that is a single reply whose text ends with Undone, and "" otherwise.
func LimitError(out []byte) Error {
	if len(out) == 0 || out[0] != '-' {
		return ""
	}
	return undoneError(out)
}

func undoneError(out []byte) Error {
	if !bytes.HasSuffix(out, []byte(Undone+"\r\n")) || bytes.IndexByte(out, '\n') < len(out)-1 {
		return ""
	}
	return Error(out[1 : len(out)-2])
}

const (
	// ErrCallMemory is the response to a call that exceeds its budget for memory.
	ErrCallMemory Error = "OOM the command, transaction or script needs too much memory beyond 'maxmemory'" + Undone
	// ErrTooLarge is the response to a command whose reply exceeds the limit.
	ErrTooLarge Error = "ERR reply exceeds maximum allowed size (proto-max-reply-len)" + Undone
	// ErrNotRetried replaces ErrTooLarge for a command that exceeds the tighter limits of a retry after a node failure.
	ErrNotRetried Error = "ERR the node that was executing this command failed, and the command is too " +
		"expensive to be retried automatically" + Undone
	// ErrPatternTooComplex is the response to a pattern for which glob.TooComplex is true.
	ErrPatternTooComplex Error = "ERR pattern is too complex: the part after a '*', or all classes and repeated '*' " +
		"together, exceed 512 bytes" + Undone
)

// Budget is the state of a Writer's size limit. The zero value is unlimited. A Budget can be copied to another Writer
// that appends to the same buffer.
type Budget struct {
	end     int // maximum length of Buf; 0 means no limit; see also overflowed
	ceiling int // the length to which one more value may extend end; 0 once a value has done so
}

// overflowed is the value of Budget.end after something was dropped.
const overflowed = -1

// scalarSize is an upper bound on the encoded size of an integer, a null, a double or a header.
const scalarSize = 48

// BulkOverhead estimates the bytes that the encoding adds to the contents of a bulk string.
const BulkOverhead = 12

// Limit bounds further output to n bytes plus one value of any size. The extra value lets a client read a stored value
// that exceeds the limit, unless Cap forbids it. If n is 0, there is no limit.
func (w *Writer) Limit(n int) {
	w.Budget = Budget{}
	if n > 0 {
		w.Budget = Budget{end: len(w.Buf) + n, ceiling: math.MaxInt}
	}
}

// Cap lowers the limit, if there is one, so that at most n more bytes fit. That includes the one extra
// value that Limit allows.
func (w *Writer) Cap(n int) {
	w.Tighten(n)
	if w.ceiling-len(w.Buf) > n {
		w.ceiling = len(w.Buf) + n
	}
}

// Tighten lowers the limit, if there is one, so that at most n more bytes fit. Unlike Cap, it still admits
// the one extra value that Limit allows.
func (w *Writer) Tighten(n int) {
	if w.end-len(w.Buf) > n {
		w.end = len(w.Buf) + n
	}
}

// EndLimit removes the limit and reports whether it was exceeded, in which case the reply is incomplete.
func (w *Writer) EndLimit() (exceeded bool) {
	exceeded = w.Exceeded()
	w.Budget = Budget{}
	return exceeded
}

// Limited reports whether a limit is in force.
func (w *Writer) Limited() bool { return w.end != 0 }

// Exceeded reports whether the reply is too large. Long loops use it to stop early.
func (w *Writer) Exceeded() bool { return w.end != 0 && len(w.Buf) > w.end }

// MarkExceeded marks the reply as too large if a limit is in force. It is for callers that know a reply's size before
// building it.
func (w *Writer) MarkExceeded() {
	if w.end != 0 {
		w.end = overflowed
	}
}

// admit reports whether a value with a payload of n bytes may be appended. A value that exceeds the limit either
// extends it or marks the reply as too large; see extend.
func (w *Writer) admit(n int) bool {
	return w.end == 0 || len(w.Buf)+n+scalarSize <= w.end || w.extend(n)
}

// extend admits the first value that exceeds the limit. For a second such value, or one that exceeds the ceiling, it
// marks the reply as too large and returns false.
func (w *Writer) extend(n int) bool {
	if len(w.Buf)+n+scalarSize > w.ceiling || w.Exceeded() {
		w.end = overflowed
		return false
	}
	w.end, w.ceiling = min(w.end+n+scalarSize, w.ceiling), 0
	return true
}
