package eventloop

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/data"
)

const (
	// initialLargeRead is the maximum memory that a LargeRead allocates up front. After that, it grows to
	// largeReadGrowth times the number of bytes received, so a client cannot claim more memory just by announcing a
	// large length.
	initialLargeRead = 16 << 20
	largeReadGrowth  = 4
)

// LargeRead reads a large input of known length directly into a data.Extent, which a shard can then adopt as a value
// without copying. The zero value is inactive.
type LargeRead struct {
	size   int // 0 if inactive
	extent *data.Extent
	target ReadTarget
}

// Active reports whether a read is in progress.
func (r *LargeRead) Active() bool { return r.size > 0 }

// Size returns the total length of the read in progress, or 0 if there is none.
func (r *LargeRead) Size() int { return r.size }

// Begin starts reading size bytes from c. prefix holds the bytes that have already arrived. The session must have
// consumed all of its input. If total is not nil, it counts the bytes received until Take or Release is called.
func (r *LargeRead) Begin(c *Conn, prefix []byte, size int, total *atomic.Int64) {
	r.size, r.extent = size, data.NewExtent(min(size, max(initialLargeRead, len(prefix)+1)))
	r.target = ReadTarget{Buf: r.buffer(), Total: total}
	r.target.Put(prefix)
	c.ReadInto(&r.target)
}

func (r *LargeRead) buffer() []byte { return r.extent.Bytes()[:min(r.size, len(r.extent.Bytes()))] }

// TryFinish returns true if all bytes have arrived. Otherwise it grows the buffer and continues the read. While the
// read is active, call it from every Session.Data call.
func (r *LargeRead) TryFinish(c *Conn) bool {
	if r.target.Filled == r.size {
		return true
	}
	larger := data.NewExtent(min(r.size, largeReadGrowth*r.target.Filled))
	r.extent.MoveTo(larger.Bytes(), r.target.Buf)
	r.extent.Release()
	r.extent = larger
	r.target.Buf = r.buffer()
	c.ReadInto(&r.target)
	return false
}

// Take ends the read and returns the extent and the bytes that were read into it. The caller owns the extent.
func (r *LargeRead) Take() (*data.Extent, []byte) {
	e, buf := r.extent, r.target.Buf
	r.extent = nil
	r.Release()
	return e, buf
}

// Release ends the read and frees its memory.
func (r *LargeRead) Release() {
	if r.target.Total != nil {
		r.target.Total.Add(-int64(r.target.Filled))
	}
	if r.extent != nil {
		r.extent.Release()
	}
	*r = LargeRead{}
}
