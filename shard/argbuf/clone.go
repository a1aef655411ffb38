package argbuf

// Clone copies args into a single new buffer.
func Clone(args [][]byte) [][]byte {
	size := 0
	for _, a := range args {
		size += len(a)
	}
	buf, clone := make([]byte, 0, size), make([][]byte, len(args))
	copyTo(buf, clone, args)
	return clone
}

// copyTo appends args to buf, which must have enough capacity, and stores the resulting slices in clone. It returns
// buf.
func copyTo(buf []byte, clone, args [][]byte) []byte {
	for i, a := range args {
		buf = append(buf, a...)
		clone[i] = buf[len(buf)-len(a) : len(buf) : len(buf)]
	}
	return buf
}

// List holds copies of command arguments. Its memory is reused after Reset.
type List struct {
	bytes []byte
	args  [][]byte
	size  int // total bytes of the stored arguments
	count int // number of stored arguments
}

// Initial capacities of a List's buffers. Each later buffer is at least twice as large as the previous one.
const (
	firstBytes = 512
	firstArgs  = 32
)

// Clone is like the function Clone, but copies into the List's memory. Earlier clones stay valid, because a full buffer
// is replaced and never moved.
func (w *List) Clone(args [][]byte) [][]byte {
	size := 0
	for _, a := range args {
		size += len(a)
	}
	if cap(w.bytes)-len(w.bytes) < size {
		w.bytes = make([]byte, 0, max(size, 2*cap(w.bytes), firstBytes))
	}
	if cap(w.args)-len(w.args) < len(args) {
		w.args = make([][]byte, 0, max(len(args), 2*cap(w.args), firstArgs))
	}
	n := len(w.args)
	w.args = w.args[:n+len(args)]
	clone := w.args[n:len(w.args):len(w.args)]
	w.bytes = copyTo(w.bytes, clone, args)
	w.size += size
	w.count += len(args)
	return clone
}

// Size returns the total size of the stored arguments in bytes.
func (w *List) Size() int { return w.size }

// Len returns the number of stored arguments.
func (w *List) Len() int { return w.count }

// Reset discards all arguments.
func (w *List) Reset() {
	clear(w.args)
	w.bytes, w.args, w.size, w.count = w.bytes[:0], w.args[:0], 0, 0
}
