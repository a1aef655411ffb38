package stream

import (
	"cmp"
	"math"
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
	pending index[delivery]
	// byIdle maps the delivery.position of each pending entry to its ID.
	byIdle    index[ID]
	released  int         // number of pending entries that have no consumer
	consumers []*consumer // sorted by name
	byNumber  []*consumer // indexed by consumer number; nil marks a free number
	// consumerBytes is the sum of heapBytes over the consumers.
	consumerBytes int64
}

const pointerBytes = int64(unsafe.Sizeof(&group{}))

// heapBytes returns the memory used by the group, including its consumers and pending entries.
func (g *group) heapBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*g)) + data.HeapSize(uintptr(len(g.name))) + g.pending.heapBytes() +
		g.byIdle.heapBytes() + int64(cap(g.consumers)+cap(g.byNumber))*pointerBytes + g.consumerBytes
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
	consumerNum int    // index in group.byNumber, or noConsumer
	order       uint64 // orders the entries that have the same time
}

// noConsumer marks a pending entry that XNACK has released. Its delivery time is 0.
const noConsumer = -1

func (d *delivery) isReleased() bool { return d.consumerNum == noConsumer }

// position returns a key that sorts pending entries from the longest idle to the most recently delivered. Released
// entries come first.
func (d *delivery) position() ID {
	if d.isReleased() {
		return ID{0, d.order}
	}
	return ID{uint64(d.time) + 1, d.order}
}

// idleFor reports whether the entry has been idle for at least minIdle milliseconds at the time now.
func (d *delivery) idleFor(now, minIdle int64) bool {
	return minIdle <= 0 || d.isReleased() || now-d.time >= minIdle
}

// repeated returns the delivery count after one more delivery.
func (d *delivery) repeated() int64 { return min(d.count, math.MaxInt64-1) + 1 }

// nextOrder returns the order that places d after all entries with the same time.
func (g *group) nextOrder(d *delivery) uint64 {
	ms := d.position().Ms
	if last, found := g.byIdle.before(ID{ms, math.MaxUint64}); found && last.Ms == ms {
		return last.Seq + 1
	}
	return 0
}

// owner returns the name of the consumer that d belongs to, or "" if it has been released.
func (g *group) owner(d *delivery) string {
	if d.isReleased() {
		return ""
	}
	return g.byNumber[d.consumerNum].name
}

type consumer struct {
	name   string
	number int
	activity
	pending index[struct{}]
}

// activity holds a consumer's times, in Unix milliseconds.
type activity struct {
	seenTime   int64 // its last attempt to read or claim
	activeTime int64 // the last time an entry became pending for it, or the constant unknown if none ever did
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
	if old := g.pending.get(id); old != nil {
		g.unassign(id, old)
	}
	g.pending.put(id, d)
	g.byIdle.put(d.position(), id)
	if d.isReleased() {
		g.released++
		return
	}
	pending := &g.byNumber[d.consumerNum].pending
	g.consumerBytes -= pending.heapBytes()
	pending.put(id, struct{}{})
	g.consumerBytes += pending.heapBytes()
}

func (g *group) drop(id ID) {
	if old := g.pending.get(id); old != nil {
		g.unassign(id, old)
		g.pending.drop(id)
	}
}

// unassign removes an entry from the indexes that depend on its delivery state d.
func (g *group) unassign(id ID, d *delivery) {
	// A replica applies changed parts in any order, so another entry may already have taken the position.
	if holder := g.byIdle.get(d.position()); holder != nil && *holder == id {
		g.byIdle.drop(d.position())
	}
	if d.isReleased() {
		g.released--
		return
	}
	pending := &g.byNumber[d.consumerNum].pending
	g.consumerBytes -= pending.heapBytes()
	pending.drop(id)
	g.consumerBytes += pending.heapBytes()
}
