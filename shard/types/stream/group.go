package stream

import (
	"cmp"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
)

// group is a consumer group.
type group struct {
	name          string
	lastDelivered ID    // delivered
	entriesRead   int64 // entries, see unknown
	// pending are the entries that were delivered and not acknowledged.
	pending   index[delivery]
	consumers []*consumer // by name
	byNumber  []*consumer // by number; nil: it is free
	// consumerBytes is the sum of heapBytes over the consumers.
	consumerBytes int64
}

const pointerBytes = int64(unsafe.Sizeof(&group{}))

// heapBytes returns the memory of the group, with its consumers and pending entries.
func (g *group) heapBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*g)) + data.HeapSize(uintptr(len(g.name))) + g.pending.heapBytes() +
		int64(cap(g.consumers)+cap(g.byNumber))*pointerBytes + g.consumerBytes
}

// heapBytes returns the memory of the consumer, with its index of pending entries.
func (c *consumer) heapBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*c)) + data.HeapSize(uintptr(len(c.name))) + c.pending.heapBytes()
}

// unknown is how many entries a group has read if that is not known.
const unknown = -1

// delivery is how an entry was delivered.
type delivery struct {
	time        int64 // the last, Unix milliseconds
	count       int64
	consumerNum int // number of the consumer
}

type consumer struct {
	name    string
	number  int
	seen    int64 // Unix milliseconds
	pending index[struct{}]
}

// groups are in the order of their names.
type groups []*group

func (s groups) find(name []byte) *group {
	if i, found := s.at(name); found {
		return s[i]
	}
	return nil
}

func (s groups) at(name []byte) (i int, found bool) {
	return slices.BinarySearchFunc(s, string(name), func(g *group, name string) int { return cmp.Compare(g.name, name) })
}

func (g *group) consumer(name []byte) *consumer {
	if i, found := g.consumerAt(name); found {
		return g.consumers[i]
	}
	return nil
}

func (g *group) consumerAt(name []byte) (i int, found bool) {
	return slices.BinarySearchFunc(g.consumers, string(name), func(c *consumer, name string) int { return cmp.Compare(c.name, name) })
}

// The methods below change a group without a report: see Stream's.

func (g *group) addConsumer(name []byte) *consumer {
	i, found := g.consumerAt(name)
	if found {
		return g.consumers[i]
	}
	c := &consumer{name: string(name), number: slices.Index(g.byNumber, nil)}
	if c.number < 0 {
		c.number = len(g.byNumber)
		g.byNumber = append(g.byNumber, nil)
	}
	g.byNumber[c.number] = c
	g.consumerBytes += c.heapBytes()
	g.consumers = slices.Insert(g.consumers, i, c)
	return c
}

func (g *group) dropConsumer(c *consumer) {
	for c.pending.n > 0 {
		g.drop(c.pending.last())
	}
	i, _ := g.consumerAt([]byte(c.name))
	g.consumers = slices.Delete(g.consumers, i, i+1)
	g.byNumber[c.number] = nil
	g.consumerBytes -= c.heapBytes()
}

// deliver sets how a pending entry was delivered.
func (g *group) deliver(id ID, d delivery) {
	if old := g.pending.get(id); old != nil && old.consumerNum != d.consumerNum {
		g.unassign(id, g.byNumber[old.consumerNum])
	}
	pending := &g.byNumber[d.consumerNum].pending
	g.consumerBytes -= pending.heapBytes()
	pending.put(id, struct{}{})
	g.consumerBytes += pending.heapBytes()
	g.pending.put(id, d)
}

func (g *group) drop(id ID) {
	if old := g.pending.get(id); old != nil {
		g.unassign(id, g.byNumber[old.consumerNum])
		g.pending.drop(id)
	}
}

// unassign removes an entry from those that are pending for a consumer.
func (g *group) unassign(id ID, c *consumer) {
	g.consumerBytes -= c.pending.heapBytes()
	c.pending.drop(id)
	g.consumerBytes += c.pending.heapBytes()
}
