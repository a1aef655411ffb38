package eventloop

import "github.com/troupedb/troupe/shard/data/bulk"

// inputBuffer holds the input that a session has not consumed, which is usually the start of a request. The epoll
// driver reads the rest of that request directly into the buffer. The buffer owns its memory, which comes from the pool
// of package bulk and returns there, and it has none while it is empty. The zero value is an empty buffer.
type inputBuffer struct {
	buf   []byte
	start int // buf[start:] is the input
	// lastLarge is the size of the last run of input that was consumed at once and took several reads. A peer that
	// sends large frames is likely to send more, so the buffer grows to that size in a single step.
	lastLarge int
}

func (b *inputBuffer) len() int { return len(b.buf) - b.start }

// bytes returns the input. The result is valid until the buffer is next modified.
func (b *inputBuffer) bytes() []byte { return b.buf[b.start:] }

// append adds a copy of input.
func (b *inputBuffer) append(input []byte) {
	if len(input) > 0 {
		bulk.Copy(b.space(len(input)), input)
		b.extend(len(input))
	}
}

// space returns the n bytes that follow the input. After filling some of them, call extend.
func (b *inputBuffer) space(n int) []byte {
	if size := b.len(); cap(b.buf)-len(b.buf) < n {
		switch {
		case size < ReadBufferSize:
			b.moveTo(size + n)
		case size < bulk.MaxPooled:
			b.moveTo(max(size+n, 2*size, b.lastLarge+n))
		default:
			b.moveTo(size + max(n, size/2))
		}
	}
	return b.buf[len(b.buf):][:n]
}

// extend adds the first n bytes of the last result of space to the input.
func (b *inputBuffer) extend(n int) { b.buf = b.buf[:len(b.buf)+n] }

// consume removes n bytes from the start of the input, and releases the buffer's memory if most of it is unused. It
// keeps the memory that has been reserved for a large request that has not arrived completely.
func (b *inputBuffer) consume(n int) {
	b.start += n
	if n > 2*ReadBufferSize {
		b.lastLarge = min(n, bulk.MaxPooled/2)
	}
	if b.len() <= cap(b.buf)/4 && (n > 0 || b.len() < ReadBufferSize) {
		b.moveTo(b.len())
	}
}

// moveTo moves the input to new memory with at least the given capacity.
func (b *inputBuffer) moveTo(capacity int) {
	var moved []byte
	if capacity > 0 {
		moved = bulk.Append(bulk.Get(capacity), b.bytes())
	}
	bulk.Put(b.buf)
	b.buf, b.start = moved, 0
}

// abandon empties the buffer without recycling its memory, because a session that closes its connection may still be
// reading the input.
func (b *inputBuffer) abandon() { *b = inputBuffer{} }
