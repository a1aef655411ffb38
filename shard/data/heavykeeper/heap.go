package heavykeeper

import (
	"bytes"
	"cmp"
	"slices"
)

// entry is an element of the heap. It is all zeros until it is used.
type entry struct {
	bucket
	slot
}

const entryBytes = bucketBytes + 12

// slot is the space for a name. An item inherits the slot of the item that it evicts, so that no other name has to
// move. A slot that is too small is abandoned for one of at least twice its capacity. An entry has therefore abandoned
// less space than it holds. A zero byte follows each name, as in an RDB file.
type slot struct{ offset, length, capacity uint32 }

func (s slot) isUsed() bool { return s.offset != 0 }

// MaxGrowth returns the number of bytes by which adding an item can extend a sketch.
func MaxGrowth(name []byte) int { return 2*len(name) + 1 }

func (s *Sketch) name(in slot) []byte { return s.bytes[in.offset:][:in.length] }

// hasValidSlots reports whether the slots lie after offset start, do not overlap, and hold terminated names.
func (s *Sketch) hasValidSlots(start int) bool {
	var slots []slot
	for i := range int(s.K) {
		if e := s.entry(i); e != (entry{}) {
			slots = append(slots, e.slot)
		}
	}
	slices.SortFunc(slots, func(a, b slot) int { return cmp.Compare(a.offset, b.offset) })
	for _, in := range slots {
		from, to := int(in.offset), int(in.offset)+int(in.capacity)
		if from < start || to > len(s.bytes) || in.length >= in.capacity || s.bytes[from+int(in.length)] != 0 {
			return false
		}
		start = to
	}
	return true
}

// storeName writes a name to the given slot or to a new one, and returns that slot.
func (s *Sketch) storeName(value Value, in slot, name []byte) slot {
	in.length = uint32(len(name))
	if in.length >= in.capacity {
		in.offset, in.capacity = uint32(len(s.bytes)), max(in.length+1, 2*in.capacity)
		value.Resize(int(in.offset + in.capacity))
		s.bytes = value.Bytes()
	}
	dst := value.Edit(int(in.offset), int(in.offset+in.length+1))
	copy(dst, name)
	dst[len(name)] = 0
	return in
}

func (s *Sketch) entry(i int) entry {
	b := s.bytes[s.entryAt(i):][:entryBytes]
	return entry{decodeBucket(b), slot{le.Uint32(b[8:]), le.Uint32(b[12:]), le.Uint32(b[16:])}}
}

func (s *Sketch) setEntry(value Value, i int, e entry) {
	at := s.entryAt(i)
	e.encode(value.Edit(at, at+entryBytes))
}

func (e entry) encode(b []byte) {
	e.bucket.encode(b)
	le.PutUint32(b[8:], e.offset)
	le.PutUint32(b[12:], e.length)
	le.PutUint32(b[16:], e.capacity)
}

// find returns the index of an item's entry, or -1. It starts at the leaves, where the most frequent items are.
func (s *Sketch) find(name []byte, fingerprint uint32) int {
	heap := s.bytes[s.entryAt(0):]
	for i := int(s.K) - 1; i >= 0; i-- {
		if le.Uint32(heap[i*entryBytes:]) != fingerprint {
			continue
		}
		if e := s.entry(i); e.isUsed() && bytes.Equal(s.name(e.slot), name) {
			return i
		}
	}
	return -1
}

// siftDown replaces entry start with e, and moves e down to its place. It passes an equal count only in its first
// move, because that evicts items with equal counts in the same order as RedisBloom.
func (s *Sketch) siftDown(value Value, start int, e entry) {
	i := start
	for child := 2*i + 1; child < int(s.K); child = 2*i + 1 {
		if child+1 < int(s.K) && s.entry(child+1).count < s.entry(child).count {
			child++
		}
		lower := s.entry(child)
		if lower.count > e.count || lower.count == e.count && i != start {
			break
		}
		s.setEntry(value, i, lower)
		i = child
	}
	s.setEntry(value, i, e)
}

// Item is an item in the heap.
type Item struct {
	Name               []byte
	Fingerprint, Count uint32
}

// Item returns the item in entry i of the heap. used is false if there is none.
func (s *Sketch) Item(i int) (item Item, used bool) {
	e := s.entry(i)
	return Item{s.name(e.slot), e.fingerprint, e.count}, e.isUsed()
}

// TerminatedName returns the name in the used entry i, followed by a zero byte.
func (s *Sketch) TerminatedName(i int) []byte {
	e := s.entry(i)
	return s.bytes[e.offset:][:e.length+1]
}

// AppendItem puts an item into the unused entry i of the sketch in b, to rebuild a saved heap. It returns the extended
// sketch.
func AppendItem(b []byte, i int, item Item) []byte {
	n := uint32(len(item.Name))
	entry{bucket{item.Fingerprint, item.Count}, slot{uint32(len(b)), n, n + 1}}.encode(b[Open(b).entryAt(i):])
	return append(append(b, item.Name...), 0)
}

// Top returns the items in the heap whose counts are positive, highest count first.
func (s *Sketch) Top() (items []Item) {
	for i := range int(s.K) {
		if item, _ := s.Item(i); item.Count > 0 {
			items = append(items, item)
		}
	}
	slices.SortStableFunc(items, func(a, b Item) int { return cmp.Compare(b.Count, a.Count) })
	return items
}
