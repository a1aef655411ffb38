package lua

import "github.com/troupedb/troupe/coordinator/lua/numeric"

const (
	// Strings of up to maxShortString bytes share blocks of blockSize bytes, which saves most allocations. One live
	// string keeps its whole block alive, so blocks are small, and a run gets only 1/blockShare of its limit in blocks.
	maxShortString = 64
	blockSize      = 512
	blockShare     = 16

	// minScratch and maxScratch are the least and the greatest capacity that a Heap keeps for its next Buffer.
	minScratch = 256
	maxScratch = 64 << 10
)

// Constant returns s as a value that is ready for fast use as a table key. Like String, it shares the memory of s.
func Constant(s string) Value { return String(s).withHash(hashString(s)) }

// hashString is the string hash of Lua 5.1. Stock Lua skips some bytes of strings that are longer than 31 bytes. This
// function reads every byte, as the copy of Lua in Redis does, because the hash determines the order of pairs.
func hashString(s string) uint32 {
	h := uint32(len(s))
	for i := len(s) - 1; i >= 0; i-- {
		h ^= h<<5 + h>>2 + uint32(s[i])
	}
	return h
}

// hashed returns the string v with its hash cached.
func (h *Heap) hashed(v Value) Value {
	if v.hash() != 0 {
		return v
	}
	h.Work(len(v.Text()) / 2)
	return v.withHash(hashString(v.Text()))
}

// NewBytes returns n bytes for the caller to fill and then pass to Borrow.
func (h *Heap) NewBytes(n int) []byte {
	h.Allocate(n)
	if n > maxShortString {
		return make([]byte, n)
	}
	if cap(h.block)-len(h.block) < n {
		if h.blockBytes >= h.limits.Memory/blockShare {
			return make([]byte, n)
		}
		h.block, h.blockBytes = make([]byte, 0, blockSize), h.blockBytes+blockSize
	}
	start := len(h.block)
	h.block = h.block[:start+n]
	return h.block[start : start+n : start+n]
}

// NewString returns a copy of s.
func (h *Heap) NewString(s string) Value {
	if len(s) > maxShortString {
		h.Allocate(len(s))
		return Borrow(append([]byte(nil), s...)) // Unlike make, append does not clear the memory first.
	}
	b := h.NewBytes(len(s))
	copy(b, s)
	return Borrow(b)
}

// CopyBytes returns a copy of b as a string.
func (h *Heap) CopyBytes(b []byte) Value { return h.NewString(Borrow(b).Text()) }

// ToString converts a string or a number to a string. It returns nil for any other value.
func (h *Heap) ToString(v Value) Value {
	switch {
	case v.IsString():
		return v
	case v.IsNumber():
		b := h.NewBuffer()
		b.AddNumber(v.Number())
		return b.Finish()
	}
	return Nil
}

// ToNumber converts a number or a numeric string to a number.
func (h *Heap) ToNumber(v Value) (f float64, ok bool) {
	if v.IsNumber() {
		return v.Number(), true
	}
	h.Work(numeric.ParseCost(v.Text()))
	return numeric.Parse(v.Text())
}

// RawEqual reports whether two values are equal without consulting metamethods.
func (h *Heap) RawEqual(a, b Value) bool {
	switch {
	case a.IsNumber():
		return b.IsNumber() && a.Number() == b.Number()
	case a == b:
		return true
	case !a.IsString() || !b.IsString() || len(a.Text()) != len(b.Text()):
		return false
	}
	h.Scan(len(a.Text()))
	return a.Text() == b.Text()
}

// Buffer builds a string whose length is not known in advance. Its memory counts toward the run's limits.
type Buffer struct {
	// Bytes holds the content. A caller may append to it directly, as much as it has reserved.
	Bytes   []byte
	heap    *Heap
	counted int // the buffer's share of heap.buffered
}

// NewBuffer returns an empty buffer, which the caller must finish unless it raises an error.
func (h *Heap) NewBuffer() Buffer {
	b := Buffer{Bytes: h.scratch, heap: h, counted: cap(h.scratch)}
	h.scratch, h.buffered = nil, h.buffered+b.counted
	return b
}

// Reserve makes room for n more bytes.
func (b *Buffer) Reserve(n int) {
	if cap(b.Bytes)-len(b.Bytes) < n {
		b.grow(n)
	}
}

func (b *Buffer) grow(n int) {
	// A large buffer grows by only a quarter, because Finish does not release its spare capacity.
	size := max(len(b.Bytes)+n, min(2*cap(b.Bytes), maxScratch), cap(b.Bytes)+cap(b.Bytes)/4, minScratch)
	b.heap.buffered -= b.counted
	b.heap.Allocate(size)
	b.heap.buffered += size
	b.Bytes, b.counted = append(make([]byte, 0, size), b.Bytes...), size
}

// Add appends a string.
func (b *Buffer) Add(s string) {
	b.heap.Scan(len(s))
	b.Reserve(len(s))
	b.Bytes = append(b.Bytes, s...)
}

// AddByte appends one byte.
func (b *Buffer) AddByte(c byte) {
	b.Reserve(1)
	b.Bytes = append(b.Bytes, c)
}

// AddNumber appends a number in the format of tostring.
func (b *Buffer) AddNumber(f float64) {
	const stepsPerNumber = 8
	b.heap.Work(stepsPerNumber)
	b.Reserve(numeric.MaxLength)
	b.Bytes = numeric.Append(b.Bytes, f)
}

// AddValue appends a string or a number.
func (b *Buffer) AddValue(v Value) {
	if v.IsNumber() {
		b.AddNumber(v.Number())
	} else {
		b.Add(v.Text())
	}
}

// Finish returns the content as a string. The buffer must not be used afterward.
func (b *Buffer) Finish() Value {
	b.heap.buffered -= b.counted
	if cap(b.Bytes) > maxScratch && len(b.Bytes) >= cap(b.Bytes)/4*3 {
		return Borrow(b.Bytes)
	}
	if cap(b.Bytes) <= maxScratch {
		b.heap.scratch = b.Bytes[:0]
	}
	return b.heap.CopyBytes(b.Bytes)
}
