package eventloop

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
)

const (
	// initialLargeRead is the most memory that a LargeRead allocates up front. After that it allocates largeReadGrowth
	// times the number of bytes received, so a client cannot claim more memory just by announcing a large length.
	initialLargeRead = 16 << 20
	largeReadGrowth  = 4
)

// LargeRead reads a large input of known length directly into an extent, which a shard can then adopt as a value
// without copying. The zero value is inactive.
type LargeRead struct {
	size   int // 0 if inactive
	extent *data.Extent
	target ReadTarget
}

// Active reports whether a read is in progress.
func (t *LargeRead) Active() bool { return t.size > 0 }

// Size returns the total length of the read in progress, or 0 if there is none.
func (t *LargeRead) Size() int { return t.size }

// Begin starts reading size bytes from c, of which prefix has already arrived. The session must have consumed all of
// its input. If total is not nil, the bytes received are counted in it until Take or Release is called.
func (t *LargeRead) Begin(c *Conn, prefix []byte, size int, total *atomic.Int64) {
	t.size, t.extent = size, data.NewExtent(min(size, max(initialLargeRead, len(prefix)+1)))
	t.target = ReadTarget{Buf: t.buffer(), Total: total}
	t.target.Put(prefix)
	c.ReadInto(&t.target)
}

func (t *LargeRead) buffer() []byte { return t.extent.Bytes()[:min(t.size, len(t.extent.Bytes()))] }

// Complete reports whether all bytes have arrived. If not, it grows the buffer and continues the read. Call it each
// time the session is called while the read is active.
func (t *LargeRead) Complete(c *Conn) bool {
	if t.target.Filled == t.size {
		return true
	}
	larger := data.NewExtent(min(t.size, largeReadGrowth*t.target.Filled))
	bulk.Copy(larger.Bytes(), t.target.Buf)
	t.extent.Release()
	t.extent = larger
	t.target.Buf = t.buffer()
	c.ReadInto(&t.target)
	return false
}

// Take ends the read and returns the extent and the bytes that were read into it. The caller owns the extent.
func (t *LargeRead) Take() (*data.Extent, []byte) {
	e, all := t.extent, t.target.Buf
	t.extent = nil
	t.Release()
	return e, all
}

// Release ends the read and frees its memory.
func (t *LargeRead) Release() {
	if t.target.Total != nil {
		t.target.Total.Add(-int64(t.target.Filled))
	}
	if t.extent != nil {
		t.extent.Release()
	}
	*t = LargeRead{}
}
