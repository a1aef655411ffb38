package stream

import (
	"cmp"
	"slices"
	"unsafe"
)

// producers holds the idempotent IDs that a stream remembers; see dedup.go. Its methods do not report their changes, so
// use them through the methods of Stream.
type producers struct {
	list  []*producer // sorted by name; each has at least one record
	n     int         // total number of records
	bytes int64       // estimated memory of the producers and their records
}

// producer holds the recent idempotent IDs of one producer.
type producer struct {
	name    string
	records []iidRecord       // sorted by number, which is from the oldest to the newest
	numbers map[string]uint64 // maps each idempotent ID to the number of its record
}

// iidRecord says which entry was added with an idempotent ID.
type iidRecord struct {
	number uint64
	iid    string
	entry  ID
}

// Estimates of the memory that a producer and a record use in addition to their strings. They include the map.
const (
	producerBytes = int64(unsafe.Sizeof(producer{})) + 256
	recordBytes   = 2*int64(unsafe.Sizeof(iidRecord{})) + 32
)

func (ps *producers) heapBytes() int64 { return ps.bytes + int64(cap(ps.list))*pointerBytes }

func (ps *producers) search(name []byte) (i int, found bool) {
	return slices.BinarySearchFunc(ps.list, string(name), func(p *producer, name string) int {
		return cmp.Compare(p.name, name)
	})
}

// find returns the named producer, or nil.
func (ps *producers) find(name []byte) *producer {
	if i, found := ps.search(name); found {
		return ps.list[i]
	}
	return nil
}

func (p *producer) search(number uint64) (i int, found bool) {
	return slices.BinarySearchFunc(p.records, number, func(r iidRecord, n uint64) int {
		return cmp.Compare(r.number, n)
	})
}

// record returns the record with the given number, or nil. p may be nil.
func (p *producer) record(number uint64) *iidRecord {
	if p != nil {
		if i, found := p.search(number); found {
			return &p.records[i]
		}
	}
	return nil
}

// lookup returns the record of an idempotent ID, or nil. p may be nil.
func (p *producer) lookup(iid []byte) *iidRecord {
	if p != nil {
		if number, found := p.numbers[string(iid)]; found {
			return p.record(number)
		}
	}
	return nil
}

// put adds a record, or replaces the one with the same number.
func (ps *producers) put(name []byte, r iidRecord) {
	ps.drop(name, r.number)
	at, found := ps.search(name)
	if !found {
		ps.list = slices.Insert(ps.list, at, &producer{name: string(name), numbers: map[string]uint64{}})
		ps.bytes += producerBytes + int64(len(name))
	}
	p := ps.list[at]
	i, _ := p.search(r.number)
	p.records, p.numbers[r.iid] = slices.Insert(p.records, i, r), r.number
	ps.n++
	ps.bytes += recordBytes + int64(len(r.iid))
}

// drop removes a record if it exists, and its producer if that has no other.
func (ps *producers) drop(name []byte, number uint64) {
	at, found := ps.search(name)
	if !found {
		return
	}
	p := ps.list[at]
	i, found := p.search(number)
	if !found {
		return
	}
	iid := p.records[i].iid
	if p.numbers[iid] == number { // a replica may already have applied a newer record of the same ID
		delete(p.numbers, iid)
	}
	if i == 0 { // the usual case, which must not move the other records
		p.records[0], p.records = iidRecord{}, p.records[1:]
	} else {
		p.records = slices.Delete(p.records, i, i+1)
	}
	ps.n--
	ps.bytes -= recordBytes + int64(len(iid))
	if len(p.records) == 0 {
		ps.list = slices.Delete(ps.list, at, at+1)
		ps.bytes -= producerBytes + int64(len(name))
	}
}
