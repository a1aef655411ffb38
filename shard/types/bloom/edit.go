package bloom

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

const (
	errCannotCreate reply.Error = "ERR could not create filter"
	errCannotGrow   reply.Error = "ERR problem inserting into filter"
	errFull         reply.Error = "ERR non scaling filter is full"
)

// options describes the filter that a command creates if its key is missing.
type options struct {
	engine.BloomConfig
	nonScaling bool
	noCreate   bool
}

func defaultOptions(c *engine.Ctx) options {
	return options{BloomConfig: c.Cfg.Bloom, nonScaling: c.Cfg.Bloom.Expansion == 0}
}

func (o *options) validErrorRate() bool { return 0 < o.ErrorRate && o.ErrorRate < 1 }
func (o *options) validCapacity() bool  { return 1 <= o.Capacity && o.Capacity <= filter.MaxCapacity }
func (o *options) validExpansion() bool {
	return 0 <= o.Expansion && o.Expansion <= filter.MaxExpansion
}

// create creates an empty filter, to which the command is going to add n items; see bytevalue.Create.
func (o *options) create(c *engine.Ctx, n int) (v keyspace.ByteValue, ok bool) {
	flags, errorRate := uint32(exactSize|wideHash), min(o.ErrorRate, filter.MaxErrorRate)
	if o.nonScaling || o.Expansion == 0 {
		flags |= nonScaling
	} else {
		errorRate /= 2 // The rates of all layers then add up to the requested one.
	}
	s, ok := newShape(float64(o.Capacity), errorRate, flags)
	if !ok {
		c.Out.Error(errCannotCreate)
		return v, false
	}
	var header [chainHeaderBytes + layerHeaderBytes]byte
	appendChainHeader(header[:0], 0, 1, flags, uint32(o.Expansion))
	s.writeTo(header[chainHeaderBytes:])
	if c.ExceedsBudget(chain(header[:]).addCost(chainHeaderBytes, int(s.hashes), n)) {
		return v, false
	}
	if v, ok = bytevalue.Create(c, Kind, chainHeaderBytes+s.size(), filter.SizeLimit); ok {
		copy(v.Edit(0, len(header)), header[:])
	}
	return v, ok
}

// addCost estimates the cost of adding n items for engine.Ctx.ExceedsBudget. newest and probes come from measure.
func (ch chain) addCost(newest, probes, n int) int {
	l := layer(ch[newest:])
	if uint64(n) <= l.room() || ch.flags()&nonScaling != 0 {
		return n * probes
	}
	newLayers := int(min(uint64(n)/max(l.capacity(), 1), maxLayers))
	return n*(probes+newLayers) + (len(ch)+l.size()*int(ch.expansion()))/bytevalue.BytesPerRead
}

// editor adds the items of one command to a filter.
type editor struct {
	c           *engine.Ctx
	value       keyspace.ByteValue
	newest      int // the offset of the newest layer
	initialSize int // All growth since then is checked together, because a small amount is not checked at all.
	work        filter.Work
}

// open prepares e.value for n more items, and creates it if necessary. If it returns false, the handler must return.
func (e *editor) open(c *engine.Ctx, o options, n int) (ok bool) {
	switch {
	case e.value.Exists():
		newest, probes := e.chain().measure()
		e.newest, ok = newest, !c.ExceedsBudget(e.chain().addCost(newest, probes, n))
	case o.noCreate:
		c.Out.Error(filter.ErrNotFound)
		return false
	default:
		e.newest = chainHeaderBytes
		e.value, ok = o.create(c, n)
	}
	e.c, e.initialSize, e.work = c, len(e.chain()), filter.NewWriteWork(c, n)
	return ok
}

func (e *editor) chain() chain { return e.value.Bytes() }
func (e *editor) layer() layer { return e.value.Bytes()[e.newest:] }

// add adds an item and writes its reply. It reports whether it has failed because a non-scaling filter is full.
func (e *editor) add(item []byte) (full bool) {
	switch h := e.chain().hash(item); {
	case !e.work.AllowsItem(e.c):
	case e.chain().contains(h, &e.work):
		e.c.Out.Bool(false)
	case e.layer().room() == 0 && e.chain().flags()&nonScaling != 0:
		e.c.Out.Error(errFull)
		return true
	case e.layer().room() > 0 || e.grow():
		e.set(h)
		e.c.Out.Bool(true)
	}
	return false
}

// set sets the bits of a new item in the newest layer, and counts the item.
func (e *editor) set(h hash) {
	l := e.layer()
	table, used := l.table(), l.usedBits()
	observed := e.c.KS.Observed()
	for i := range uint64(l.hashes()) {
		if bit := (h.start + i*h.step) % used; !observed {
			table[bit/8] |= 1 << (bit % 8) // Without a test of the bit, the cache misses overlap.
		} else if table[bit/8]&(1<<(bit%8)) == 0 {
			e.edit(e.newest+layerHeaderBytes+int(bit/8), 1)[0] |= 1 << (bit % 8)
		}
	}
	e.work -= filter.Work(l.hashes())
	le.PutUint64(e.edit(e.newest+layerCount, 8), l.count()+1)
	le.PutUint64(e.edit(chainCount, 8), e.chain().count()+1)
}

func (e *editor) edit(offset, n int) []byte { return e.value.Edit(offset, offset+n) }

// grow appends a layer. It returns false if it has written an error instead.
func (e *editor) grow() bool {
	ch, l := e.chain(), e.layer()
	s, ok := newShape(float64(l.capacity())*float64(ch.expansion()), l.errorRate()/2, ch.flags())
	if !ok || ch.layerCount() == maxLayers {
		e.c.Out.Error(errCannotGrow)
		return false
	}
	size := uint64(len(ch)) + s.size()
	if !bytevalue.Check(e.c, e.initialSize, size, filter.SizeLimit) {
		return false
	}
	le.PutUint32(e.edit(chainLayers, 4), uint32(ch.layerCount()+1))
	e.newest = len(ch)
	e.work.ChargeResize(e.c)
	e.value.Resize(int(size))
	s.writeTo(e.edit(e.newest, layerHeaderBytes))
	return true
}
