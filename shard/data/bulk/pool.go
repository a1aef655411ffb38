package bulk

import (
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/invariants"
)

const (
	// MinPooled and MaxPooled are the smallest and the largest size class of the pool, in bytes. A smaller buffer is
	// cheap to allocate, and a larger one is too rare to be worth keeping.
	MinPooled = 1 << minPooledShift
	MaxPooled = 1 << maxPooledShift

	minPooledShift = 12
	maxPooledShift = 23
	// classSteps is the number of size classes from one power of two to the next.
	classSteps = 4
	// maxIdleBytes limits the total capacity of the buffers in the pool.
	maxIdleBytes = 32 << 20
)

// pool holds the process's unused buffers. Every buffer of a class has at least the capacity that classSize returns.
var pool struct {
	classes   [(maxPooledShift-minPooledShift)*classSteps + 1]sizeClass
	idleBytes atomic.Int64
}

// sizeClass is a stack of buffers, so that the buffer that is most likely to be in a CPU cache is reused first.
type sizeClass struct {
	mu      sync.Mutex
	buffers [][]byte
	unused  int // number of buffers at the bottom of the stack that have not been used since the last Trim
}

// classAtMost returns the largest class whose size does not exceed n. n must be at least MinPooled.
func classAtMost(n int) int {
	shift := bits.Len(uint(n)) - 1
	return (shift-minPooledShift)*classSteps + n/(1<<shift/classSteps) - classSteps
}

func classSize(class int) int {
	return MinPooled / classSteps << (class / classSteps) * (classSteps + class%classSteps)
}

// Get returns an empty buffer with a capacity of at least n bytes, whose memory may hold old data. The caller owns the
// buffer, and may either pass it to Put or leave it to the garbage collector.
func Get(n int) []byte {
	if n < MinPooled || n > MaxPooled {
		return allocate(n)
	}
	class := classAtMost(n)
	if classSize(class) < n {
		class++
	}
	if b := pool.classes[class].pop(); b != nil {
		pool.idleBytes.Add(-int64(cap(b)))
		return b
	}
	return make([]byte, 0, classSize(class))
}

func (c *sizeClass) pop() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := len(c.buffers) - 1
	if last < 0 {
		return nil
	}
	b := c.buffers[last]
	c.buffers[last] = nil
	c.buffers, c.unused = c.buffers[:last], min(c.unused, last)
	return b
}

// Put takes ownership of b, up to its capacity. Nothing may refer to that memory afterwards. b need not come from Get,
// and may be nil.
func Put(b []byte) {
	if cap(b) >= MinPooled && cap(b) <= MaxPooled {
		put(b[:cap(b)])
	}
}

func put(b []byte) {
	if invariants.Enabled { // make a remaining reference visible
		for n := copy(b, "freed "); n < len(b); {
			n += copy(b[n:], b[:n])
		}
	}
	if pool.idleBytes.Add(int64(len(b))) > maxIdleBytes {
		pool.idleBytes.Add(-int64(len(b)))
		return
	}
	c := &pool.classes[classAtMost(len(b))]
	c.mu.Lock()
	defer c.mu.Unlock()
	c.buffers = append(c.buffers, b[:0])
}

// Grow returns a buffer with the contents of b and room for n more bytes. If b is too small, Grow passes it to Put, so
// the caller must hold the only reference to it.
func Grow(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	return grow(b, n)
}

func grow(b []byte, n int) []byte {
	capacity := 2 * len(b)
	if capacity > MaxPooled {
		capacity = len(b) + len(b)/4
	}
	larger := Get(max(len(b)+n, capacity))[:len(b)]
	Copy(larger, b)
	Put(b)
	return larger
}

// AppendPooled appends src to dst, which it grows with Grow. The caller must hold the only reference to dst.
func AppendPooled(dst, src []byte) []byte { return Append(Grow(dst, len(src)), src) }

// Trim leaves the buffers that have not been used since the previous call to the garbage collector. Call it
// periodically, so that the pool of an idle process becomes empty.
func Trim() {
	for i := range pool.classes {
		c := &pool.classes[i]
		c.mu.Lock()
		for _, b := range c.buffers[:c.unused] {
			pool.idleBytes.Add(-int64(cap(b)))
		}
		c.buffers = slices.Delete(c.buffers, 0, c.unused)
		c.unused = len(c.buffers)
		c.mu.Unlock()
	}
}
