package argbuf

// Size returns the total size of args in bytes.
func Size(args [][]byte) (size int) {
	for _, a := range args {
		size += len(a)
	}
	return size
}

// Clone copies args into a single new buffer.
func Clone(args [][]byte) [][]byte {
	buf, clone := make([]byte, 0, Size(args)), make([][]byte, len(args))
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
	initialBytes = 512
	initialArgs  = 32
)

// Clone copies args into the List's memory and returns the copy. Earlier copies stay valid, because a full buffer is
// left in place and a new one is allocated.
func (l *List) Clone(args [][]byte) [][]byte {
	size := Size(args)
	if l.bytes == nil || cap(l.bytes)-len(l.bytes) < size { // The copy of an empty argument must not be nil.
		l.bytes = make([]byte, 0, max(size, 2*cap(l.bytes), initialBytes))
	}
	if cap(l.args)-len(l.args) < len(args) {
		l.args = make([][]byte, 0, max(len(args), 2*cap(l.args), initialArgs))
	}
	n := len(l.args)
	l.args = l.args[:n+len(args)]
	clone := l.args[n:len(l.args):len(l.args)]
	l.bytes = copyTo(l.bytes, clone, args)
	l.size += size
	l.count += len(args)
	return clone
}

// Grow makes room for count more arguments with a total of size bytes.
func (l *List) Grow(count, size int) {
	if cap(l.bytes)-len(l.bytes) < size {
		l.bytes = make([]byte, 0, size)
	}
	if cap(l.args)-len(l.args) < count {
		l.args = make([][]byte, 0, count)
	}
}

// Memory returns the capacity of the buffers that Reset keeps, in bytes.
func (l *List) Memory() int { return cap(l.bytes) + cap(l.args)*SliceBytes }

// SliceBytes is the size of a slice header on a 64-bit machine.
const SliceBytes = 24

// Size returns the total size of the stored arguments in bytes.
func (l *List) Size() int { return l.size }

// Len returns the number of stored arguments.
func (l *List) Len() int { return l.count }

// Reset discards all arguments.
func (l *List) Reset() {
	clear(l.args)
	l.bytes, l.args, l.size, l.count = l.bytes[:0], l.args[:0], 0, 0
}
