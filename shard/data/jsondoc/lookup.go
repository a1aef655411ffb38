package jsondoc

import (
	"bytes"
	"hash/maphash"
)

// nameBytesPerWork is how many bytes of a name cost as much as a visit of its member.
const nameBytesPerWork = 16

// Member returns the member of the object v that has the given name. It subtracts about one from *work for each member
// that it visits, and gives up once that is negative.
func (v Value) Member(name []byte, work *int) (member Value, found bool) {
	if v.IsPaged() {
		*work -= len(name) / nameBytesPerWork
		return v.wholeRun().member(name, hashName(name), work)
	}
	c := v.Children()
	return c.member(name, work)
}

func (c *Cursor) member(name []byte, work *int) (member Value, found bool) {
	for *work >= 0 && c.Next() {
		*work -= 1 + min(len(name), len(c.Name))/nameBytesPerWork
		if bytes.Equal(c.Name, name) {
			return c.Value, true
		}
	}
	return member, false
}

func (r run) member(name []byte, hash uint64, work *int) (member Value, found bool) {
	if r.level() == leafLevel {
		c := r.children()
		return c.member(name, work)
	}
	for part := range r.parts() {
		*work -= 2
		if part.level() != filterLevel || part.filter(work).mayHave(hash) {
			member, found = part.member(name, hash, work)
		}
		if found || *work < 0 {
			break
		}
	}
	return member, found
}

// The members of an object are not sorted, so a search would have to read all of its leaves. Instead, each of its
// lowest branches gets a Bloom filter of the names below it when it is first searched. Unlike an index of the whole
// object, a filter is cheap to rebuild after a change.
const (
	filterLevel = leafLevel + 1
	// With these numbers, about one filter in 200 admits a name that it does not have.
	namesPerFilterWord = 4
	bitsPerName        = 5

	filterOverheadBytes = 64
)

// nameFilter is a Bloom filter that keeps all bits of a name in one word.
type nameFilter []uint64

func hashName(name []byte) uint64 { return maphash.Bytes(hashSeed, name) }

func (f nameFilter) position(hash uint64) (word, mask uint64) {
	for i := range bitsPerName {
		mask |= 1 << (hash >> (6 * i) & 63)
	}
	return (hash >> 32) * uint64(len(f)) >> 32, mask
}

func (f nameFilter) mayHave(hash uint64) bool {
	word, mask := f.position(hash)
	return f[word]&mask == mask
}

func (f nameFilter) memBytes() int { return filterOverheadBytes + 8*len(f) }

// filter returns the filter of a branch at filterLevel. If it has to build that, it subtracts the cost from *work.
func (r run) filter(work *int) nameFilter {
	if f, ok := r.pages.filters.byID[r.id()]; ok {
		return f
	}
	f := make(nameFilter, 1+r.count()/namesPerFilterWord)
	for leaf := range r.parts() {
		for c := leaf.children(); c.Next(); {
			word, mask := f.position(hashName(c.Name))
			f[word] |= mask
			*work -= 2 + len(c.Name)/nameBytesPerWork
		}
	}
	if r.id()&draftFlag == 0 {
		r.pages.filters.add(r.id(), f)
	}
	return f
}

// nameFilters holds the filters that have been built, by the ID of their branch.
type nameFilters struct {
	byID  map[uint64]nameFilter
	bytes int
}

func (fs *nameFilters) add(id uint64, f nameFilter) {
	if fs.byID == nil {
		fs.byID = map[uint64]nameFilter{}
	}
	fs.byID[id], fs.bytes = f, fs.bytes+f.memBytes()
}

func (fs *nameFilters) forget(id uint64) {
	if f, ok := fs.byID[id]; ok {
		delete(fs.byID, id)
		fs.bytes -= f.memBytes()
	}
}
