package timeseries

import (
	"unsafe"

	"github.com/tidwall/btree"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// Series is the value of a time series key. Its methods report each change to the keyspace before they make it.
//
// The time ranges of its chunks do not overlap, except while a copy applies a batch of changes, or if they come from a
// forged archive. Commands stay safe even then, and skip the samples that are out of order.
type Series struct {
	keyspace.LabeledLink
	ks *keyspace.Keyspace
	settings
	last       *gorilla.Chunk // the latest of the chunks, or nil if there are no samples
	rules      []*rule        // in the order of their numbers
	source     []byte         // the key whose rule has this series as its destination, or nil
	stored     int64          // the number of samples, including those that retention hides
	partsBytes int64          // the memory of all parts other than the settings

	nameScratch [numberedNameBytes]byte          // see partName
	chunks      btree.Map[int64, *gorilla.Chunk] // by their first timestamps
}

var _ keyspace.SplicedObject = (*Series)(nil)

func newSeries(ks *keyspace.Keyspace) *Series {
	s := &Series{ks: ks, settings: settings{chunkSize: MinChunkSize}}
	s.charge(0)
	return s
}

// The errors for a key that does not hold a series.
const (
	ErrNoKey     reply.Error = "ERR TSDB: the key does not exist"
	errWrongType reply.Error = "ERR " + reply.ErrWrongType
)

// lookup returns the key's series, or nil if the key does not exist or holds another type.
func lookup(c *engine.Ctx) (s *Series, exists bool) {
	r := c.Find()
	if r != 0 && c.KS.Kind(r) == Kind {
		s = c.KS.Object(r).(*Series)
	}
	return s, r != 0
}

// find returns the key's series. If there is none, it writes the error.
func find(c *engine.Ctx) (s *Series, ok bool) {
	s, exists := lookup(c)
	switch {
	case !exists:
		c.Out.Error(ErrNoKey)
	case s == nil:
		c.Out.Error(errWrongType)
	}
	return s, s != nil
}

// Kind implements keyspace.Object.
func (*Series) Kind() keyspace.Kind { return Kind }

// Encoding implements keyspace.Object. Redis reports this encoding for every module's values.
func (*Series) Encoding() string { return "raw" }

// Len implements keyspace.Object. It counts the parts.
func (s *Series) Len() int {
	return 1 + min(len(s.Labels()), 1) + int(flag(s.source != nil)) + len(s.rules) + s.chunks.Len()
}

// treeRootBytes is the memory of the first node of a B-tree.
const treeRootBytes = 48

// MemBytes implements keyspace.Object.
func (s *Series) MemBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*s)) + treeRootBytes + s.partsBytes
}

// Release implements keyspace.Object. A series has nothing in the arena, so the garbage collector frees all of it.
func (*Series) Release(int) bool { return true }

// charge records that the parts have grown by n bytes.
func (s *Series) charge(n int) {
	s.partsBytes += int64(n)
	s.ks.SetHeapBytes(&s.Link, s.MemBytes())
}

// buffers holds the memory that the changes of series reuse.
type buffers struct {
	samples       []gorilla.Sample
	removed, text []byte // the two sides of a splice
}

func buffersOf(c *engine.Ctx) *buffers { return engine.Scratch[buffers](c) }

// trim drops a buffer that is too large to keep.
func (b *buffers) trim() {
	if cap(b.samples)*SampleBytes > engine.MaxScratchBytes {
		b.samples = nil
	}
}
