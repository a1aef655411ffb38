package eventloop

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
)

const (
	// firstRoom is the most memory that a LargeRead takes before anything has arrived. After
	// that it takes roomFactor times as much as has arrived, so nobody gets memory for an
	// announcement alone.
	initialLargeRead = 16 << 20
	largeReadGrowth  = 4
)

// LargeRead reads a long piece of input of known length into an extent, which a shard can take
// over as a value. The zero value reads nothing.
type LargeRead struct {
	size   int // 0: nothing is read
	extent *data.Extent
	target ReadTarget
}

// Active tells whether something is being read.
func (t *LargeRead) Active() bool { return t.size > 0 }

// Size returns how many bytes are being read, 0: none.
func (t *LargeRead) Size() int { return t.size }

// Begin makes c read size bytes, of which begin has arrived already. The session must have
// consumed all of its input. total, if not nil, counts what has arrived until Take or Drop.
func (t *LargeRead) Begin(c *Conn, prefix []byte, size int, total *atomic.Int64) {
	t.size, t.extent = size, data.NewExtent(min(size, max(initialLargeRead, len(prefix)+1)))
	t.target = ReadTarget{Buf: t.buffer(), Total: total}
	t.target.Put(prefix)
	c.ReadInto(&t.target)
}

func (t *LargeRead) buffer() []byte { return t.extent.Bytes()[:min(t.size, len(t.extent.Bytes()))] }

// Whole tells whether all has arrived. Otherwise it makes room for more. Call it whenever the
// session is called while the read is active.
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

// Take returns what was read and the extent that holds it, which the caller owns then.
func (t *LargeRead) Take() (*data.Extent, []byte) {
	e, all := t.extent, t.target.Buf
	t.extent = nil
	t.Release()
	return e, all
}

// Drop ends the read and releases its memory.
func (t *LargeRead) Release() {
	if t.target.Total != nil {
		t.target.Total.Add(-int64(t.target.Filled))
	}
	if t.extent != nil {
		t.extent.Release()
	}
	*t = LargeRead{}
}
