package keyspace

import (
	"maps"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/zeebo/xxh3"
)

const (
	// changeCounts is the number of counts into which the labels of a database hash. A label cannot have its own count,
	// because that would have to outlive the label's last key.
	changeCounts = 256
	// postingListBytes estimates the memory of an element of labelIndex.lists, whose table is about half full.
	postingListBytes = 48
	// labelIndex.lists is rebuilt once it has shrunk by the factor listsShrinkFactor, because a map never frees memory.
	listsShrinkFactor = 4
)

// labelIndex is the inverted index of a database's labels. It refers to keys by name, so their records may move.
type labelIndex struct {
	ks        *Keyspace
	lists     map[uint64]postingList // by the hash of a label
	peakLists int                    // the largest length that lists has had
	changes   [changeCounts]uint32
}

// labelEntry records that a key has, or has had, a set of labels.
type labelEntry struct {
	index    *labelIndex
	key      string
	labels   []Label
	postings []posting // one for each distinct label
	holders  int32     // the references from the value and from journals
	slot     uint16
}

// postingList links the entries that have a label.
type postingList struct {
	first  *posting
	weight int // the total number of labels of those entries
}

// posting is the place of an entry in the list with the given hash.
type posting struct {
	entry      *labelEntry
	prev, next *posting
	hash       uint64
}

func (x *labelIndex) hash(label Label) uint64 {
	return xxh3.HashStringSeed(label.Value, xxh3.HashStringSeed(label.Name, x.ks.seed))
}

// list returns the list for a label. x may be nil.
func (x *labelIndex) list(label Label) postingList {
	if x == nil {
		return postingList{}
	}
	return x.lists[x.hash(label)]
}

// add adds an entry that has one holder.
func (x *labelIndex) add(k *Key, labels []Label) *labelEntry {
	e := &labelEntry{
		index: x, key: string(k.Name), labels: labels, postings: make([]posting, 0, len(labels)), holders: 1,
		slot: k.Slot,
	}
	if x.lists == nil {
		x.lists = map[uint64]postingList{}
	}
	for _, label := range labels {
		x.link(e, x.hash(label))
	}
	x.setPeakLists(max(x.peakLists, len(x.lists)))
	x.ks.Arena.AddHeapBytes(e.heapBytes())
	return e
}

// link puts a new entry at the front of a list, unless a repeated label has already done so.
func (x *labelIndex) link(e *labelEntry, hash uint64) {
	list := x.lists[hash]
	if list.first != nil && list.first.entry == e {
		return
	}
	e.postings = append(e.postings, posting{entry: e, next: list.first, hash: hash})
	p := &e.postings[len(e.postings)-1]
	if p.next != nil {
		p.next.prev = p
	}
	x.lists[hash] = postingList{first: p, weight: list.weight + len(e.labels)}
	x.changes[hash%changeCounts]++
}

func (x *labelIndex) remove(e *labelEntry) {
	for i := range e.postings {
		x.unlink(&e.postings[i])
	}
	x.ks.Arena.AddHeapBytes(-e.heapBytes())
	if len(x.lists) <= x.peakLists/listsShrinkFactor {
		x.lists = maps.Collect(maps.All(x.lists))
		x.setPeakLists(len(x.lists))
	}
}

func (x *labelIndex) unlink(p *posting) {
	list := x.lists[p.hash]
	list.weight -= len(p.entry.labels)
	if p.next != nil {
		p.next.prev = p.prev
	}
	if p.prev != nil {
		p.prev.next = p.next
	} else {
		list.first = p.next
	}
	if list.first != nil {
		x.lists[p.hash] = list
	} else {
		delete(x.lists, p.hash)
	}
}

func (x *labelIndex) setPeakLists(n int) {
	x.ks.Arena.AddHeapBytes(int64(n-x.peakLists) * postingListBytes)
	x.peakLists = n
}

// release removes a holder, and with the last one the entry.
func (e *labelEntry) release() {
	e.holders--
	if e.holders == 0 {
		e.index.remove(e)
	}
}

// heapBytes returns the memory of the entry without its labels, which belong to the value.
func (e *labelEntry) heapBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*e)) + data.HeapSize(uintptr(len(e.key))) +
		data.HeapSize(uintptr(cap(e.postings))*unsafe.Sizeof(posting{}))
}
