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
	lastDelivered ID
	entriesRead   int64 // the constant unknown if it cannot be determined
	// pending holds the entries that were delivered but not yet acknowledged.
	pending   index[delivery]
	consumers []*consumer // sorted by name
	byNumber  []*consumer // indexed by consumer number; nil marks a free number
	// consumerBytes is the sum of heapBytes over the consumers.
	consumerBytes int64
}

const pointerBytes = int64(unsafe.Sizeof(&group{}))

// heapBytes returns the memory used by the group, including its consumers and pending entries.
func (g *group) heapBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*g)) + data.HeapSize(uintptr(len(g.name))) + g.pending.heapBytes() +
		int64(cap(g.consumers)+cap(g.byNumber))*pointerBytes + g.consumerBytes
}

// heapBytes returns the memory used by the consumer, including its index of pending entries.
func (c *consumer) heapBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*c)) + data.HeapSize(uintptr(len(c.name))) + c.pending.heapBytes()
}

// unknown marks a counter, such as entriesRead, whose value is not known.
const unknown = -1

// delivery is the delivery state of a pending entry.
type delivery struct {
	time        int64 // last delivery, in Unix milliseconds
	count       int64
	consumerNum int // index in group.byNumber
}

type consumer struct {
	name     string
	number   int
	seenTime int64 // in Unix milliseconds
	pending  index[struct{}]
}

// groups is a list of groups, sorted by name.
type groups []*group

func (s groups) find(name []byte) *group {
	if i, found := s.search(name); found {
		return s[i]
	}
	return nil
}

func (s groups) search(name []byte) (i int, found bool) {
	return slices.BinarySearchFunc(s, string(name), func(g *group, name string) int {
		return cmp.Compare(g.name, name)
	})
}

func (g *group) consumer(name []byte) *consumer {
	if i, found := g.consumerAt(name); found {
		return g.consumers[i]
	}
	return nil
}

func (g *group) consumerAt(name []byte) (i int, found bool) {
	return slices.BinarySearchFunc(g.consumers, string(name), func(c *consumer, name string) int {
		return cmp.Compare(c.name, name)
	})
}

// The methods below modify a group without reporting the change. Use them through the methods of Stream.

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

// deliver sets the delivery state of a pending entry.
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

// unassign removes an entry from a consumer's pending entries.
func (g *group) unassign(id ID, c *consumer) {
	g.consumerBytes -= c.pending.heapBytes()
	c.pending.drop(id)
	g.consumerBytes += c.pending.heapBytes()
}
