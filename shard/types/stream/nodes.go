package stream

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Entries are in nodes: records of the arena, whose bytes are a head and entries one after the other.
//
//	head:  its length, the number of fields and their names: those of the node's first entry
//	entry: ms beyond the node's base; seq, beyond the base's if ms is the same; number of fields * 2,
//	       plus 1 if they have the names in the head; then names and values, or only values
//
// Numbers are uvarints, texts follow their length.

// node is the place of a node. It has no pointers, so that the collector does not look at nodes.
type node struct {
	base      ID // all entries are from it on, and before the next node's
	last      ID // the last entry that it has had: XTRIM with ~ keeps a node until that is to go
	ref       data.Ref
	count     uint32 // entries
	removed   uint32 // entries that were removed: Redis counts them to tell whether a node is full
	packBytes uint32 // bytes that Redis's listpack of it has, see packed.go
}

// maxNode is how many bytes a node has at most, unless it has one entry: what fits the arena's largest block.
const maxNode = 4080

// nodes are the entries of a stream.
type nodes struct {
	ks    *keyspace.Keyspace
	all   []node
	n     int   // entries
	bytes int64 // in the arena
	// slots is the length of the array behind all. It exceeds cap(all) after nodes were removed from the front.
	slots int
}

// heapBytes returns the memory of the list of nodes.
func (s *nodes) heapBytes() int64 { return int64(s.slots) * int64(unsafe.Sizeof(node{})) }

// insert adds a node at position i.
func (s *nodes) insert(i int, n node) {
	grows := len(s.all) == cap(s.all)
	if s.all = slices.Insert(s.all, i, n); grows {
		s.slots = cap(s.all)
	}
}

// delete removes the node at position i, and shrinks the list when most of it is unused.
func (s *nodes) delete(i int) {
	if i == 0 {
		s.all = s.all[1:]
	} else {
		s.all = slices.Delete(s.all, i, i+1)
	}
	if 4*len(s.all) < s.slots {
		s.all = append([]node(nil), s.all...)
		s.slots = cap(s.all)
	}
}

// Entry is an entry, valid until the stream changes.
type Entry struct {
	ID     ID
	Fields int
	names  []byte // texts, if the entry has those of its node
	body   []byte // texts
	size   int
}

// Each calls f with each field and its value.
func (e *Entry) Each(f func(name, val []byte)) {
	names, body := e.names, e.body
	for range e.Fields {
		var name, val []byte
		if e.names != nil {
			name, names = cutText(names)
		} else {
			name, body = cutText(body)
		}
		val, body = cutText(body)
		f(name, val)
	}
}

func cutText(b []byte) (text, rest []byte) {
	n, size := binary.Uvarint(b)
	end := size + int(n)
	return b[size:end:end], b[end:]
}

func appendText(dst, text []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

// reader reads the entries of a node.
type reader struct {
	base  ID
	names []byte
	rest  []byte
	// large means that the node is one large entry, whose end is therefore known without reading all of its fields.
	large bool
}

func (s *nodes) read(n *node) reader {
	head, rest := cutText(s.ks.Arena.Val(n.ref))
	return reader{base: n.base, names: head, rest: rest, large: n.count == 1 && len(rest) > maxNode}
}

func uvarint(b *[]byte) uint64 {
	n, size := binary.Uvarint(*b)
	*b = (*b)[size:]
	return n
}

func (r *reader) next() (e Entry, ok bool) {
	if len(r.rest) == 0 {
		return e, false
	}
	before := len(r.rest)
	e.ID = ID{r.base.Ms + uvarint(&r.rest), uvarint(&r.rest)}
	if e.ID.Ms == r.base.Ms {
		e.ID.Seq += r.base.Seq
	}
	kind := uvarint(&r.rest)
	e.Fields = int(kind / 2)
	texts := 2 * e.Fields
	if kind%2 == 1 {
		texts = e.Fields
		e.names = r.names
		uvarint(&e.names)
	}
	e.body = r.rest
	if r.large {
		texts, r.rest = 0, nil
	}
	for range texts {
		_, r.rest = cutText(r.rest)
	}
	e.body = e.body[:len(e.body)-len(r.rest)]
	e.size = before - len(r.rest)
	return e, true
}

// appendEntry appends an entry of a node, whose names are those in the node's head if same says so.
func appendEntry(dst []byte, same bool, base, id ID, pairs [][]byte) []byte {
	seq := id.Seq
	if id.Ms == base.Ms {
		seq -= base.Seq
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, id.Ms-base.Ms), seq)
	if !same {
		dst = binary.AppendUvarint(dst, uint64(len(pairs)))
	} else {
		dst = binary.AppendUvarint(dst, uint64(len(pairs))+1)
	}
	for i, text := range pairs {
		if i%2 == 1 || !same {
			dst = appendText(dst, text)
		}
	}
	return dst
}

func hasNames(head []byte, pairs [][]byte) bool {
	if uvarint(&head) != uint64(len(pairs)/2) {
		return false
	}
	for i := 0; i < len(pairs); i += 2 {
		var name []byte
		if name, head = cutText(head); !bytes.Equal(name, pairs[i]) {
			return false
		}
	}
	return true
}

// find returns the index of the node where id is or would be, -1 if it is before all.
func (s *nodes) find(id ID) int {
	if last := len(s.all) - 1; last >= 0 && s.all[last].base.Compare(id) <= 0 { // as for each new entry
		return last
	}
	i, found := slices.BinarySearchFunc(s.all, id, func(n node, id ID) int { return n.base.Compare(id) })
	if found {
		return i
	}
	return i - 1
}

// get returns an entry.
func (s *nodes) get(id ID) (e Entry, ok bool) {
	i := s.find(id)
	if i < 0 || s.all[i].last.Compare(id) < 0 {
		return e, false
	}
	r := s.read(&s.all[i])
	for e, ok = r.next(); ok && e.ID.Compare(id) < 0; e, ok = r.next() {
	}
	return e, ok && e.ID == id
}

// each calls f with the entries from one ID to another in order, or with down the other way, until it returns
// false.
func (s *nodes) each(from, to ID, reverse bool, f func(e *Entry) bool) {
	if reverse {
		s.eachReverse(from, to, f)
		return
	}
	e, ok := Entry{}, false // one for all: f keeps it from the stack
	for i := max(s.find(from), 0); i < len(s.all); i++ {
		r := s.read(&s.all[i])
		for e, ok = r.next(); ok; e, ok = r.next() {
			if e.ID.Compare(from) < 0 {
				continue
			}
			if e.ID.Compare(to) > 0 || !f(&e) {
				return
			}
		}
	}
}

func (s *nodes) eachReverse(from, to ID, f func(e *Entry) bool) {
	var buf [128]int32 // as many as a node has by default
	e, ok := Entry{}, false
	for i := s.find(to); i >= 0; i-- {
		r, offsets := s.read(&s.all[i]), buf[:0]
		whole := r.rest
		for {
			at := len(whole) - len(r.rest)
			if e, ok = r.next(); !ok || e.ID.Compare(to) > 0 {
				break
			}
			offsets = append(offsets, int32(at))
		}
		for _, at := range slices.Backward(offsets) {
			r.rest = whole[at:]
			if e, _ = r.next(); e.ID.Compare(from) < 0 || !f(&e) {
				return
			}
		}
	}
}

// end returns the first or the last ID, 0-0 if there is none.
func (s *nodes) edgeID(last bool) (id ID) {
	if len(s.all) == 0 {
		return id
	}
	at := 0
	if last {
		at = len(s.all) - 1
	}
	r := s.read(&s.all[at])
	for e, ok := r.next(); ok; e, ok = r.next() {
		if id = e.ID; !last {
			break
		}
	}
	return id
}

// add adds an entry behind all others. full tells whether a node with so many entries, of those that were
// removed too, and so many bytes of a listpack gets no more.
func (s *nodes) add(id ID, pairs [][]byte, full func(entries, bytes int) bool) {
	size := 0
	for _, text := range pairs {
		size += len(text)
	}
	maxSize := size + len(pairs)*binary.MaxVarintLen32 + 3*binary.MaxVarintLen64
	if last := len(s.all) - 1; last >= 0 {
		n := &s.all[last]
		used := len(s.ks.Arena.Val(n.ref))
		if !full(int(n.count+n.removed), n.listpackSize()+size) && used+maxSize <= maxNode {
			b := s.ks.GrowPacked(s.ks.Arena.ValWithCap(n.ref), maxSize)
			head, _ := cutText(b)
			same := hasNames(head, pairs)
			n.packBytes += listpackEntrySize(same, n.base, id, pairs)
			n.last = id
			n.count++
			s.n++
			s.store(n, appendEntry(b, same, n.base, id, pairs))
			return
		}
	}
	s.insert(len(s.all), s.newNode(id, id, pairs))
}

// make makes a node of one entry.
func (s *nodes) newNode(base, id ID, pairs [][]byte) node {
	head := binary.AppendUvarint(nil, uint64(len(pairs)/2))
	for i := 0; i < len(pairs); i += 2 {
		head = appendText(head, pairs[i])
	}
	b := appendEntry(appendText(nil, head), true, base, id, pairs)
	n := node{base: base, last: id, ref: s.ks.Arena.Alloc(0, nil, len(b), 0), count: 1, packBytes: listpackHeaderSize(head) + listpackEntrySize(true, base, id, pairs)}
	copy(s.ks.Arena.Val(n.ref), b)
	s.bytes += s.ks.Arena.Bytes(n.ref)
	s.n++
	return n
}

// store makes b the bytes of a node.
func (s *nodes) store(n *node, b []byte) {
	s.bytes -= s.ks.Arena.Bytes(n.ref)
	n.ref, _ = s.ks.Arena.Store(n.ref, b)
	s.bytes += s.ks.Arena.Bytes(n.ref)
}

// put adds an entry that is not there at its place.
func (s *nodes) put(id ID, pairs [][]byte, full func(entries, bytes int) bool) {
	at := s.find(id)
	if len(s.all) == 0 || at == len(s.all)-1 && (s.all[at].last.Compare(id) < 0 || s.edgeID(true).Compare(id) < 0) {
		s.add(id, pairs, full)
		return
	}
	if at < 0 {
		s.putFirst(id, pairs, full)
		return
	}
	// What is behind it in its node goes to a node of its own, and the entry ends the first part.
	if rest := s.split(at, id); rest.count > 0 {
		s.insert(at+1, rest)
	}
	n := &s.all[at]
	b := s.ks.Arena.Val(n.ref)
	head, _ := cutText(b)
	same := hasNames(head, pairs)
	if grown := appendEntry(slices.Clone(b), same, n.base, id, pairs); len(grown) <= maxNode || n.count == 0 {
		n.packBytes += listpackEntrySize(same, n.base, id, pairs)
		n.last = id
		n.count++
		s.n++
		s.store(n, grown)
		return
	}
	s.insert(at+1, s.newNode(id, id, pairs))
}

// putFirst adds an entry before all others.
func (s *nodes) putFirst(id ID, pairs [][]byte, full func(entries, bytes int) bool) {
	n, first := s.newNode(id, id, pairs), &s.all[0]
	b := slices.Clone(s.ks.Arena.Val(n.ref))
	if size := len(b) + len(s.ks.Arena.Val(first.ref)); full(int(first.count), first.listpackSize()+int(n.packBytes)) || size > maxNode {
		s.insert(0, n)
		return
	}
	head, _ := cutText(b)
	r := s.read(first)
	b, pack := r.appendRest(b, head, id)
	s.store(&n, b)
	n.packBytes += pack
	n.last = first.last
	n.count += first.count
	s.free(first)
	s.all[0] = n
}

// appendRest appends the entries that are left to a node with that head and base, and adds up what they have in a listpack.
func (r *reader) appendRest(dst, head []byte, base ID) (out []byte, pack uint32) {
	var pairs [][]byte
	for e, ok := r.next(); ok; e, ok = r.next() {
		pairs = pairs[:0]
		e.Each(func(name, val []byte) { pairs = append(pairs, name, val) })
		same := hasNames(head, pairs)
		dst = appendEntry(dst, same, base, e.ID, pairs)
		pack += listpackEntrySize(same, base, e.ID, pairs)
	}
	return dst, pack
}

// split takes the entries from id on out of a node, and returns a node of them.
func (s *nodes) split(at int, id ID) (rest node) {
	r := s.read(&s.all[at])
	kept, end := uint32(0), s.all[at].base
	for {
		before := r.rest
		e, ok := r.next()
		if !ok {
			return rest
		}
		if e.ID.Compare(id) < 0 {
			kept++
			end = e.ID
			continue
		}
		b := s.ks.Arena.Val(s.all[at].ref)
		cut := len(b) - len(before)
		rest = s.rebuild(e.ID, b, r.base, cut)
		rest.count = s.all[at].count - kept
		rest.last, s.all[at].last = s.all[at].last, end
		s.all[at].packBytes -= min(rest.packBytes-listpackHeaderSize(r.names), s.all[at].packBytes)
		s.all[at].count = kept
		s.store(&s.all[at], slices.Clone(b[:cut]))
		return rest
	}
}

// rebuild makes a node with another base of the entries in b from an offset on.
func (s *nodes) rebuild(base ID, b []byte, old ID, from int) (n node) {
	head, _ := cutText(b)
	r := reader{base: old, names: head, rest: b[from:]}
	out, pack := r.appendRest(appendText(nil, head), head, base)
	n = node{base: base, ref: s.ks.Arena.Alloc(0, nil, len(out), 0), packBytes: listpackHeaderSize(head) + pack}
	copy(s.ks.Arena.Val(n.ref), out)
	s.bytes += s.ks.Arena.Bytes(n.ref)
	return n
}

// remove removes an entry that is there.
func (s *nodes) remove(id ID) {
	at := s.find(id)
	r := s.read(&s.all[at])
	e, _ := r.next()
	for e.ID != id {
		e, _ = r.next()
	}
	s.cut(at, len(s.ks.Arena.Val(s.all[at].ref))-len(r.rest), e.size, 1)
}

// cut removes count entries of size bytes together that end at an offset of a node.
func (s *nodes) cut(at, end, size int, count uint32) {
	n := &s.all[at]
	s.n -= int(count)
	if n.count == count {
		s.free(n)
		s.delete(at)
		return
	}
	n.count -= count
	n.removed += count
	b := s.ks.Arena.ValWithCap(n.ref)
	s.store(n, append(b[:end-size], b[end:]...))
}

func (s *nodes) free(n *node) {
	s.bytes -= s.ks.Arena.Bytes(n.ref)
	s.ks.Arena.Free(n.ref)
}

// release frees about so many entries, and tells whether none is left. Only release may follow.
func (s *nodes) release(entries int) bool {
	for ; entries > 0 && len(s.all) > 0; s.all = s.all[:len(s.all)-1] {
		n := &s.all[len(s.all)-1]
		entries -= int(n.count)
		s.free(n)
	}
	return len(s.all) == 0
}
