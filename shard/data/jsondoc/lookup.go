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
	c := v.Children()
	if index := v.nameIndex(work); index != nil {
		*work -= len(name) / nameBytesPerWork
		if i, ok := index.find(name); ok && i < v.Len() {
			*work -= c.Skip(i)
			found = c.Next() && bytes.Equal(c.Name, name)
		}
		return c.Value, found
	}
	for *work >= 0 && c.Next() {
		*work -= 1 + min(len(name), len(c.Name))/nameBytesPerWork
		if bytes.Equal(c.Name, name) {
			return c.Value, true
		}
	}
	return member, false
}

const (
	// maxUnindexedMembers is the number of members up to which a paged object is searched without a nameIndex.
	maxUnindexedMembers = 64
	// indexWork is the work of adding a name to an index.
	indexWork = 2
	// indexEntryBytes estimates the memory of an entry in a map whose groups are partly empty.
	indexEntryBytes = 16
)

// nameIndex holds the position of each member of a paged object, because members are not sorted. It is built by the
// first search, and is neither stored nor logged. An edit changes few positions, because a new member is appended and a
// deleted one is replaced by the last.
type nameIndex struct {
	byHash   map[uint32]int32
	collided map[string]int32 // the names whose hash was taken when they were added
	peak     int              // the greatest number of names so far, because maps do not shrink
}

func hashName(name []byte) uint32 { return uint32(maphash.Bytes(hashSeed, name)) }

// find returns the only position at which the name can be.
func (x *nameIndex) find(name []byte) (position int, ok bool) {
	i, ok := x.collided[string(name)]
	if !ok {
		i, ok = x.byHash[hashName(name)]
	}
	return int(i), ok
}

func (x *nameIndex) add(name []byte, position int) {
	hash := hashName(name)
	if _, taken := x.byHash[hash]; taken {
		x.collided[string(name)] = int32(position)
	} else {
		x.byHash[hash] = int32(position)
	}
	x.peak = max(x.peak, len(x.byHash)+len(x.collided))
}

// remove removes a name that has been added.
func (x *nameIndex) remove(name []byte) {
	if _, ok := x.collided[string(name)]; ok {
		delete(x.collided, string(name))
	} else {
		delete(x.byHash, hashName(name))
	}
}

// nameIndex returns the index of the object v, or nil if v has to be scanned. If it has to build the index, it
// subtracts the cost from *work, and gives up if that makes it negative.
func (v Value) nameIndex(work *int) *nameIndex {
	if !v.IsPaged() || v.Len() <= maxUnindexedMembers {
		return nil
	}
	id, indexes := reference(v.data).id(), &v.pages.indexes
	switch u := indexes.of(id); {
	case len(u.changes) > 0:
		return nil
	case u.index != nil, id&draftFlag != 0:
		return u.index
	}
	if *work -= indexWork * v.Len(); *work < 0 {
		return nil
	}
	index := &nameIndex{byHash: make(map[uint32]int32, v.Len()), collided: map[string]int32{}}
	for c := v.Children(); c.Next(); {
		if *work -= len(c.Name) / nameBytesPerWork; *work < 0 {
			return nil
		}
		index.add(c.Name, int(c.index)-1)
	}
	indexes.store(id, indexUpdate{index: index})
	return index
}

// nameChange adds a name to an index, or removes it.
type nameChange struct {
	name     []byte
	position int // or removedName
}

const removedName = -1

// indexUpdate is the index of a stored object, and the changes that make it the index of an edited one.
type indexUpdate struct {
	index   *nameIndex // nil if the object has none
	changes []nameChange
}

// nameIndexes holds the indexes of a document by the ID of their object's top page.
type nameIndexes struct {
	stored map[uint64]*nameIndex
	drafts map[uint64]indexUpdate
	bytes  int
}

func (xs *nameIndexes) of(id uint64) indexUpdate {
	if id&draftFlag != 0 {
		return xs.drafts[id]
	}
	return indexUpdate{index: xs.stored[id]}
}

// store applies an update, and makes the result the index of a stored object.
func (xs *nameIndexes) store(id uint64, u indexUpdate) {
	if u.index == nil {
		return
	}
	if xs.stored == nil {
		xs.stored = map[uint64]*nameIndex{}
	}
	xs.forget(id)
	for _, c := range u.changes {
		if c.position == removedName {
			u.index.remove(c.name)
		} else {
			u.index.add(c.name, c.position)
		}
	}
	const maxShrinkage = 4
	if len(u.index.byHash) > u.index.peak/maxShrinkage { // Otherwise the next search builds a smaller index.
		xs.stored[id], xs.bytes = u.index, xs.bytes+u.index.peak*indexEntryBytes
	}
}

func (xs *nameIndexes) forget(id uint64) {
	if index, ok := xs.stored[id]; ok {
		delete(xs.stored, id)
		xs.bytes -= index.peak * indexEntryBytes
	}
}

// inheritIndex passes the index of original, if it has one, to its edited copy, which begins at start and ends Buf.
func (b *Builder) inheritIndex(original Value, start int, changes ...nameChange) {
	edited := Root(b.Buf[start:])
	if !original.IsPaged() || !edited.IsPaged() {
		return
	}
	xs, id := &b.pages.indexes, reference(edited.data).id()
	if u := xs.of(reference(original.data).id()); u.index != nil && id&draftFlag != 0 {
		if xs.drafts == nil {
			xs.drafts = map[uint64]indexUpdate{}
		}
		xs.drafts[id] = indexUpdate{u.index, append(u.changes, changes...)}
	}
}
