package cuckoo

import (
	"math/bits"
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

// options describes how a command adds items, and the filter that it creates if its key is missing.
type options struct {
	engine.CuckooConfig
	noCreate bool
	unique   bool // Items that seem to be present are not added.
}

// create creates an empty filter; see bytevalue.Create.
func create(c *engine.Ctx, cfg *engine.CuckooConfig) (v keyspace.ByteValue, ok bool) {
	if cfg.Capacity < 2*cfg.BucketSize {
		c.Out.Error("ERR Could not create filter")
		return v, false
	}
	buckets := roundUp(cfg.Capacity / cfg.BucketSize)
	if v, ok = bytevalue.Create(c, Kind, headerBytes+buckets*uint64(cfg.BucketSize), filter.SizeLimit); ok {
		header := v.Edit(0, headerBytes)
		le.PutUint64(header[headerBuckets:], buckets)
		le.PutUint64(header[headerTables:], 1)
		le.PutUint16(header[headerBucketSize:], uint16(cfg.BucketSize))
		le.PutUint16(header[headerIterations:], uint16(cfg.Iterations))
		le.PutUint16(header[headerExpansion:], uint16(roundUp(cfg.Expansion)))
	}
	return v, ok
}

// roundUp rounds n up to a power of two. It returns 0 for 0.
func roundUp(n int64) uint64 { return 1 << bits.Len64(uint64(n-1)) }

// editor makes the changes of one command to a filter.
type editor struct {
	c           *engine.Ctx
	value       keyspace.ByteValue
	initialSize int // All growth since then is checked together, because a small amount is not checked at all.
	work        filter.Work
	// mayAbandon is set if the command has only one item, so that it has done nothing when the filter must grow.
	mayAbandon bool
}

func newEditor(c *engine.Ctx, v keyspace.ByteValue, items int) editor {
	return editor{c: c, value: v, initialSize: len(v.Bytes()), work: filter.NewWriteWork(c, items)}
}

// open opens or creates the command's filter in order to add n items. If ok is false, the handler must return.
func open(c *engine.Ctx, o *options, n int) (e editor, ok bool) {
	v, ok := bytevalue.Open(c, Kind)
	tables, iterations := 1, int(o.Iterations)
	if ch := chain(v.Bytes()); v.Exists() {
		tables, iterations = ch.tableCount(), ch.iterations()
	}
	switch {
	case !ok:
	case !v.Exists() && o.noCreate:
		c.Out.Error(filter.ErrNotFound)
	case int64(tables) >= o.MaxTables && !c.Cfg.HasUpstream():
		c.Out.Error("Maximum expansions reached")
	case c.ExceedsBudget(n * (probesPerTable*tables + iterations)):
	case v.Exists():
		return newEditor(c, v, n), true
	default:
		v, ok = create(c, &o.CuckooConfig)
		return newEditor(c, v, n), ok
	}
	return e, false
}

func (e *editor) chain() chain { return e.value.Bytes() }

// swap stores content in the slot at the given offset, and returns the previous content.
func (e *editor) swap(at int, content byte) (previous byte) {
	slot := e.value.Edit(at, at+1)
	previous, slot[0] = slot[0], content
	return previous
}

// setField sets a 64-bit field of the header.
func (e *editor) setField(offset int, n uint64) { le.PutUint64(e.value.Edit(offset, offset+8), n) }

// outcome is the result of adding an item. The first three values are the replies of CF.INSERTNX.
type outcome int64

const (
	full outcome = iota - 1
	present
	added
	refused // An error has been written, or the command has exceeded its budget.
)

// add adds an item. Nothing changes unless the outcome is added.
func (e *editor) add(item []byte, unique bool) outcome {
	ch, x := e.chain(), entryOf(item)
	switch {
	case !e.work.AllowsItem(e.c):
		return refused
	case unique && ch.contains(x, &e.work):
		return present
	}
	switch at := ch.findNewest(x, empty, &e.work); {
	case at != 0:
		e.swap(at, x.fingerprint)
	case e.displace(x):
	case ch.expansion() == 0, ch.tableCount() == maxTables:
		return full
	case !e.addInNewTable(x):
		return refused
	}
	e.setField(headerItems, e.chain().items()+1)
	return added
}

// probesPerDisplacement is the work of displacing one fingerprint, which has to wait for a cache miss.
const probesPerDisplacement = 8

// displace makes room for x in the newest table: x takes an occupied slot, whose fingerprint moves to its other bucket,
// and so on until a bucket has an empty slot. It reports whether that has happened within the limit on iterations.
func (e *editor) displace(x entry) bool {
	const usualPathLength = 32
	path, found := e.chain().appendPath(make([]int, 0, usualPathLength), x)
	e.work -= filter.Work(probesPerDisplacement * len(path))
	if found {
		for _, at := range path {
			x.fingerprint = e.swap(at, x.fingerprint)
		}
	}
	return found
}

// appendPath appends the offsets of the slots that displace changes. A path can visit a slot twice, so the search has
// to move the fingerprints. It moves them back, so that a failed search leaves nothing to log or to undo.
func (ch chain) appendPath(path []int, x entry) (_ []int, found bool) {
	t, free := ch.table(ch.tableCount()-1), 0
	for i := 0; i < ch.iterations() && free == 0; i++ {
		at := t.bucket(x.hash) + i%t.bucketSize
		path = append(path, at)
		ch[at], x.fingerprint = x.fingerprint, ch[at]
		x.hash = x.otherHash()
		free = ch.findIn(t, x.hash, empty)
	}
	for _, at := range slices.Backward(path) {
		ch[at], x.fingerprint = x.fingerprint, ch[at]
	}
	return append(path, free), free != 0
}

// addInNewTable appends a table that holds only x. It returns false if the item is refused.
func (e *editor) addInNewTable(x entry) bool {
	tables := e.chain().tableCount()
	t := e.chain().table(tables)
	if !bytevalue.Check(e.c, e.initialSize, uint64(t.end()), filter.SizeLimit) ||
		e.mayAbandon && e.c.ExceedsBudget(t.end()/bytevalue.BytesPerRead) {
		return false
	}
	e.work.ChargeResize(e.c)
	e.value.Resize(t.end())
	e.setField(headerTables, uint64(tables+1))
	e.swap(t.bucket(x.hash), x.fingerprint)
	return true
}
