package stream

import (
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Stream is the value of a stream key.
type Stream struct {
	keyspace.Link
	ks      *keyspace.Keyspace
	entries nodes
	state
	groups        groups
	numGroupParts int   // total number of groups, consumers and pending entries
	groupBytes    int64 // the sum of heapBytes over the groups
	producers     producers
	scratch       partEncoder
}

// state holds the stream's metadata, which outlives the entries that it describes.
type state struct {
	last    ID    // last ID added
	deleted ID    // greatest ID deleted
	added   int64 // total number of entries ever added
	dedup   dedupState
}

var _ keyspace.OrderedObject = (*Stream)(nil)

func newStream(ks *keyspace.Keyspace) *Stream {
	s := &Stream{ks: ks, entries: nodes{ks: ks}}
	s.charge()
	return s
}

// Kind implements keyspace.Object.
func (*Stream) Kind() keyspace.Kind { return keyspace.Stream }

// Encoding implements keyspace.Object.
func (*Stream) Encoding() string { return "stream" }

// Len implements keyspace.Object. It is not the XLEN length. It counts the parts that are logged separately: the
// metadata, and each entry, group, consumer, pending entry and idempotent ID.
func (s *Stream) Len() int { return 1 + s.entries.n + s.numGroupParts + s.producers.n }

// MemBytes implements keyspace.Object.
func (s *Stream) MemBytes() int64 { return s.heapBytes() + s.entries.bytes }

// heapBytes returns the memory used by everything except the entries, which are in the arena.
func (s *Stream) heapBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*s)) + s.entries.heapBytes() + int64(cap(s.groups))*pointerBytes + s.groupBytes +
		s.producers.heapBytes() + int64(cap(s.scratch.name)+cap(s.scratch.val))
}

// charge reports the stream's memory usage to its keyspace. Every method that changes the usage calls charge last.
func (s *Stream) charge() { s.ks.SetHeapBytes(&s.Link, s.heapBytes()) }

// chargeGroup updates the memory accounting after g changes. oldBytes is the group's previous heapBytes.
func (s *Stream) chargeGroup(g *group, oldBytes int64) {
	s.groupBytes += g.heapBytes() - oldBytes
	s.charge()
}

// Relocate implements keyspace.Relocator. pos is the index of a node.
func (s *Stream) Relocate(pos uint64) (next uint64, visited int) {
	const nodeCost = 8 // A node takes about as long to move as this many ordinary records.
	if pos >= uint64(len(s.entries.list)) {
		return 0, 0
	}
	s.ks.Arena.Relocate(&s.entries.list[pos].ref, nil)
	return pos + 1, nodeCost
}

// Release implements keyspace.Object.
func (s *Stream) Release(n int) bool {
	s.groups, s.producers = nil, producers{}
	return s.entries.release(n)
}

// limits holds the configured size limits of a stream node, which is a block of entries.
type limits engine.Config

func (l *limits) full(entries, bytes int) bool {
	return l.StreamMaxEntries > 0 && entries >= l.StreamMaxEntries || l.StreamMaxBytes > 0 && bytes >= l.StreamMaxBytes
}

// defaultLimits are the stream node limits for entries that are imported or replicated.
var defaultLimits = (*limits)(engine.DefaultConfig())

// The methods below modify a stream. Each reports the change to the keyspace before making it.

func (s *Stream) setState(newState state) {
	if newState != s.state {
		s.ks.WillSetPart(s, stateName)
		s.state = newState
	}
}

// add appends an entry after all others.
func (s *Stream) add(cfg *engine.Config, id ID, pairs [][]byte) {
	s.ks.WillSetPart(s, s.scratch.entryName(id))
	s.entries.add(id, pairs, (*limits)(cfg).full)
	newState := s.state
	newState.last, newState.added = id, newState.added+1
	s.setState(newState)
	s.charge()
}

// remove removes an entry, which must exist.
func (s *Stream) remove(id ID) {
	s.ks.WillSetPart(s, s.scratch.entryName(id))
	s.entries.remove(id)
	s.charge()
}

// removeFirst removes the first count entries of the first node, which must have at least that many.
func (s *Stream) removeFirst(count int) {
	n := &s.entries.list[0]
	r := s.entries.read(n)
	size := len(r.rest)
	for range count {
		e, _ := r.next()
		if s.ks.Observed() {
			s.ks.WillSetPart(s, s.scratch.entryName(e.ID))
		}
	}
	s.entries.cut(0, len(s.ks.Arena.Val(n.ref))-len(r.rest), size-len(r.rest), uint32(count))
	s.charge()
}

// setGroup creates or updates a group.
func (s *Stream) setGroup(name []byte, last ID, entriesRead int64) *group {
	s.ks.WillSetPart(s, s.scratch.groupName(name))
	g := s.findOrAddGroup(name)
	g.lastDelivered, g.entriesRead = last, entriesRead
	return g
}

func (s *Stream) findOrAddGroup(name []byte) *group {
	i, found := s.groups.search(name)
	if !found {
		s.groups = slices.Insert(s.groups, i, &group{name: string(name), entriesRead: unknown})
		s.numGroupParts++
		s.chargeGroup(s.groups[i], 0)
	}
	return s.groups[i]
}

// destroyGroup removes a group with its consumers and pending entries.
func (s *Stream) destroyGroup(g *group) {
	for len(g.consumers) > 0 {
		s.removeConsumer(g, g.consumers[len(g.consumers)-1])
	}
	for g.pending.n > 0 {
		s.acknowledge(g, g.pending.last())
	}
	s.ks.WillSetPart(s, s.scratch.groupName([]byte(g.name)))
	i, _ := s.groups.search([]byte(g.name))
	s.groups = slices.Delete(s.groups, i, i+1)
	s.numGroupParts--
	s.groupBytes -= g.heapBytes()
	s.charge()
}

// setConsumer creates or updates a consumer.
func (s *Stream) setConsumer(g *group, name []byte, times activity) *consumer {
	s.ks.WillSetPart(s, s.scratch.consumerName(g, name))
	c := s.findOrAddConsumer(g, name)
	c.activity = times
	return c
}

func (s *Stream) findOrAddConsumer(g *group, name []byte) *consumer {
	oldCount, oldBytes := len(g.consumers), g.heapBytes()
	c := g.addConsumer(name)
	if len(g.consumers) > oldCount {
		s.numGroupParts++
		s.chargeGroup(g, oldBytes)
	}
	return c
}

func (s *Stream) removeConsumer(g *group, c *consumer) {
	for c.pending.n > 0 {
		s.acknowledge(g, c.pending.last())
	}
	s.ks.WillSetPart(s, s.scratch.consumerName(g, []byte(c.name)))
	oldBytes := g.heapBytes()
	g.dropConsumer(c)
	s.numGroupParts--
	s.chargeGroup(g, oldBytes)
}

// deliver marks an entry as pending, or updates its delivery state. It chooses d.order.
func (s *Stream) deliver(g *group, id ID, d delivery) {
	d.order = g.nextOrder(&d)
	s.setDelivery(g, id, d)
}

func (s *Stream) setDelivery(g *group, id ID, d delivery) {
	s.ks.WillSetPart(s, s.scratch.pendingName(g, id))
	oldCount, oldBytes := g.pending.n, g.heapBytes()
	g.deliver(id, d)
	s.numGroupParts += g.pending.n - oldCount
	s.chargeGroup(g, oldBytes)
}

// acknowledge removes a pending entry, which must exist.
func (s *Stream) acknowledge(g *group, id ID) {
	s.ks.WillSetPart(s, s.scratch.pendingName(g, id))
	oldBytes := g.heapBytes()
	g.drop(id)
	s.numGroupParts--
	s.chargeGroup(g, oldBytes)
}
