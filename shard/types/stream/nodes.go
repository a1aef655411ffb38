package stream

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Entries are stored in nodes. A node is an arena record that holds a header followed by its entries:
//
//	header: its length, the number of fields, and the field names of the node's first entry
//	entry:  ms, relative to the node's base
//	        seq, relative to the base if ms is the same
//	        number of fields * 2, plus 1 if the names are those in the header
//	        names and values, or only values
//
// Numbers are uvarints, and strings are length-prefixed.

// node describes one block of entries. It contains no pointers, so the garbage collector does not scan the list of
// nodes.
type node struct {
	base      ID // every entry's ID is at least base and less than the next node's base
	last      ID // last entry ever added; XTRIM with ~ keeps the node until this ID can be trimmed
	ref       data.Ref
	count     uint32 // number of live entries
	removed   uint32 // number of removed entries, which Redis counts when deciding whether a node is full
	packBytes uint32 // size of the equivalent Redis listpack's contents; see listpackSize
}

// maxNode is the maximum size in bytes of a node with more than one entry. It fits in the arena's largest block.
const maxNode = 4080

// nodes holds the entries of a stream.
type nodes struct {
	ks    *keyspace.Keyspace
	list  []node
	n     int   // number of entries
	bytes int64 // memory used in the arena
	// slots is the length of the array that backs list. It exceeds cap(list) after nodes are removed from the front.
	slots int
}

// heapBytes returns the memory used by the list of nodes.
func (s *nodes) heapBytes() int64 { return int64(s.slots) * int64(unsafe.Sizeof(node{})) }

// insert adds a node at position i.
func (s *nodes) insert(i int, n node) {
	grows := len(s.list) == cap(s.list)
	s.list = slices.Insert(s.list, i, n)
	if grows {
		s.slots = cap(s.list)
	}
}

// delete removes the node at position i, and shrinks the list when most of it is unused.
func (s *nodes) delete(i int) {
	if i == 0 {
		s.list = s.list[1:]
	} else {
		s.list = slices.Delete(s.list, i, i+1)
	}
	if 4*len(s.list) < s.slots {
		s.list = append([]node(nil), s.list...)
		s.slots = cap(s.list)
	}
}

// Entry is a stream entry. It is valid until the stream is modified.
type Entry struct {
	ID     ID
	Fields int
	names  []byte // encoded field names from the node's header, or nil if body contains the names
	body   []byte // encoded values, or names and values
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

// reader iterates over the entries of a node.
type reader struct {
	base  ID
	names []byte
	rest  []byte
	// large is set if the node consists of one large entry. The entry then ends where the node ends, so next need not
	// scan its fields.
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

// appendEntry appends an entry in node encoding. If sameFields is true, its field names are those in the node's header
// and are omitted.
func appendEntry(dst []byte, sameFields bool, base, id ID, pairs [][]byte) []byte {
	seq := id.Seq
	if id.Ms == base.Ms {
		seq -= base.Seq
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, id.Ms-base.Ms), seq)
	if !sameFields {
		dst = binary.AppendUvarint(dst, uint64(len(pairs)))
	} else {
		dst = binary.AppendUvarint(dst, uint64(len(pairs))+1)
	}
	for i, text := range pairs {
		if i%2 == 1 || !sameFields {
			dst = appendText(dst, text)
		}
	}
	return dst
}

// hasNames reports whether pairs has exactly the field names in head, which is a node's header.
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

// find returns the index of the node that contains or would contain id, or -1 if id precedes all nodes.
func (s *nodes) find(id ID) int {
	if last := len(s.list) - 1; last >= 0 && s.list[last].base.Compare(id) <= 0 { // fast path for new entries
		return last
	}
	i, found := slices.BinarySearchFunc(s.list, id, func(n node, id ID) int { return n.base.Compare(id) })
	if found {
		return i
	}
	return i - 1
}

// get returns the entry with the given ID.
func (s *nodes) get(id ID) (e Entry, ok bool) {
	i := s.find(id)
	if i < 0 || s.list[i].last.Compare(id) < 0 {
		return e, false
	}
	r := s.read(&s.list[i])
	for e, ok = r.next(); ok && e.ID.Compare(id) < 0; e, ok = r.next() {
	}
	return e, ok && e.ID == id
}

// each calls f with the entries in the inclusive range [from, to] until f returns false. With reverse, it visits them
// in descending order.
func (s *nodes) each(from, to ID, reverse bool, f func(e *Entry) bool) {
	if reverse {
		s.eachReverse(from, to, f)
		return
	}
	e, ok := Entry{}, false // declared once, because passing it to f makes it escape
	for i := max(s.find(from), 0); i < len(s.list); i++ {
		r := s.read(&s.list[i])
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
	var buf [128]int32 // enough for a node of the default size
	e, ok := Entry{}, false
	for i := s.find(to); i >= 0; i-- {
		r, offsets := s.read(&s.list[i]), buf[:0]
		body := r.rest
		for {
			offset := len(body) - len(r.rest)
			if e, ok = r.next(); !ok || e.ID.Compare(to) > 0 {
				break
			}
			offsets = append(offsets, int32(offset))
		}
		for _, offset := range slices.Backward(offsets) {
			r.rest = body[offset:]
			if e, _ = r.next(); e.ID.Compare(from) < 0 || !f(&e) {
				return
			}
		}
	}
}

// edgeID returns the ID of the first or the last entry, or 0-0 if there are no entries.
func (s *nodes) edgeID(last bool) (id ID) {
	if len(s.list) == 0 {
		return id
	}
	i := 0
	if last {
		i = len(s.list) - 1
	}
	r := s.read(&s.list[i])
	for e, ok := r.next(); ok; e, ok = r.next() {
		if id = e.ID; !last {
			break
		}
	}
	return id
}

// anyAfter reports whether there is an entry with a higher ID.
func (s *nodes) anyAfter(id ID) bool {
	if len(s.list) == 0 {
		return false
	}
	n := &s.list[len(s.list)-1]
	if n.last.Compare(id) <= 0 {
		return false
	}
	r := s.read(n)
	for e, ok := r.next(); ok; e, ok = r.next() {
		if e.ID.Compare(id) > 0 {
			return true
		}
	}
	return false
}

// add appends an entry after all others. It starts a new node if the last one could exceed maxNode, or if the function
// full returns true. That function receives the last node's entry count, including removed entries, and its listpack
// size plus the bytes of the new fields and values.
func (s *nodes) add(id ID, pairs [][]byte, full func(entries, bytes int) bool) {
	size := 0
	for _, text := range pairs {
		size += len(text)
	}
	maxSize := size + len(pairs)*binary.MaxVarintLen32 + 3*binary.MaxVarintLen64
	if last := len(s.list) - 1; last >= 0 {
		n := &s.list[last]
		used := len(s.ks.Arena.Val(n.ref))
		if !full(int(n.count+n.removed), n.listpackSize()+size) && used+maxSize <= maxNode {
			b := s.ks.GrowPacked(s.ks.Arena.ValWithCap(n.ref), maxSize)
			head, _ := cutText(b)
			sameFields := hasNames(head, pairs)
			n.packBytes += listpackEntrySize(sameFields, n.base, id, pairs)
			n.last = id
			n.count++
			s.n++
			s.store(n, appendEntry(b, sameFields, n.base, id, pairs))
			return
		}
	}
	s.insert(len(s.list), s.newNode(id, id, pairs))
}

// newNode creates a node with one entry.
func (s *nodes) newNode(base, id ID, pairs [][]byte) node {
	head := binary.AppendUvarint(nil, uint64(len(pairs)/2))
	for i := 0; i < len(pairs); i += 2 {
		head = appendText(head, pairs[i])
	}
	b := appendEntry(appendText(nil, head), true, base, id, pairs)
	n := node{base: base, last: id, ref: s.ks.Arena.Alloc(0, nil, len(b), 0), count: 1,
		packBytes: listpackHeaderSize(head) + listpackEntrySize(true, base, id, pairs)}
	copy(s.ks.Arena.Val(n.ref), b)
	s.bytes += s.ks.Arena.Bytes(n.ref)
	s.n++
	return n
}

// store replaces the contents of a node with b.
func (s *nodes) store(n *node, b []byte) {
	s.bytes -= s.ks.Arena.Bytes(n.ref)
	n.ref, _ = s.ks.Arena.Store(n.ref, b)
	s.bytes += s.ks.Arena.Bytes(n.ref)
}

// put inserts an entry in ID order. The ID must not be present.
func (s *nodes) put(id ID, pairs [][]byte, full func(entries, bytes int) bool) {
	i := s.find(id)
	if len(s.list) == 0 || i == len(s.list)-1 && (s.list[i].last.Compare(id) < 0 || s.edgeID(true).Compare(id) < 0) {
		s.add(id, pairs, full)
		return
	}
	if i < 0 {
		s.putFirst(id, pairs, full)
		return
	}
	// Move the node's later entries to a new node, and append the new entry to the ones that remain.
	if rest := s.split(i, id); rest.count > 0 {
		s.insert(i+1, rest)
	}
	n := &s.list[i]
	b := s.ks.Arena.Val(n.ref)
	head, _ := cutText(b)
	sameFields := hasNames(head, pairs)
	if grown := appendEntry(slices.Clone(b), sameFields, n.base, id, pairs); len(grown) <= maxNode || n.count == 0 {
		n.packBytes += listpackEntrySize(sameFields, n.base, id, pairs)
		n.last = id
		n.count++
		s.n++
		s.store(n, grown)
		return
	}
	s.insert(i+1, s.newNode(id, id, pairs))
}

// putFirst inserts an entry before all others.
func (s *nodes) putFirst(id ID, pairs [][]byte, full func(entries, bytes int) bool) {
	n, first := s.newNode(id, id, pairs), &s.list[0]
	b := slices.Clone(s.ks.Arena.Val(n.ref))
	if size := len(b) + len(s.ks.Arena.Val(first.ref)); full(int(first.count),
		first.listpackSize()+int(n.packBytes)) || size > maxNode {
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
	s.list[0] = n
}

// appendRest re-encodes the remaining entries for a node with the given header and base, and appends them to dst. It
// also returns their size in a Redis listpack.
func (r *reader) appendRest(dst, head []byte, base ID) (out []byte, pack uint32) {
	var pairs [][]byte
	for e, ok := r.next(); ok; e, ok = r.next() {
		pairs = pairs[:0]
		e.Each(func(name, val []byte) { pairs = append(pairs, name, val) })
		sameFields := hasNames(head, pairs)
		dst = appendEntry(dst, sameFields, base, e.ID, pairs)
		pack += listpackEntrySize(sameFields, base, e.ID, pairs)
	}
	return dst, pack
}

// split moves the entries at or after id out of node i and returns them as a new node.
func (s *nodes) split(i int, id ID) (rest node) {
	r := s.read(&s.list[i])
	kept, end := uint32(0), s.list[i].base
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
		b := s.ks.Arena.Val(s.list[i].ref)
		cut := len(b) - len(before)
		rest = s.rebuild(e.ID, b, r.base, cut)
		rest.count = s.list[i].count - kept
		rest.last, s.list[i].last = s.list[i].last, end
		s.list[i].packBytes -= min(rest.packBytes-listpackHeaderSize(r.names), s.list[i].packBytes)
		s.list[i].count = kept
		s.store(&s.list[i], slices.Clone(b[:cut]))
		return rest
	}
}

// rebuild creates a node with the given base from the entries in b[from:]. b is the contents of an existing node whose
// base is oldBase.
func (s *nodes) rebuild(base ID, b []byte, oldBase ID, from int) (n node) {
	head, _ := cutText(b)
	r := reader{base: oldBase, names: head, rest: b[from:]}
	out, pack := r.appendRest(appendText(nil, head), head, base)
	n = node{base: base, ref: s.ks.Arena.Alloc(0, nil, len(out), 0), packBytes: listpackHeaderSize(head) + pack}
	copy(s.ks.Arena.Val(n.ref), out)
	s.bytes += s.ks.Arena.Bytes(n.ref)
	return n
}

// remove removes an entry, which must exist.
func (s *nodes) remove(id ID) {
	i := s.find(id)
	r := s.read(&s.list[i])
	e, _ := r.next()
	for e.ID != id {
		e, _ = r.next()
	}
	s.cut(i, len(s.ks.Arena.Val(s.list[i].ref))-len(r.rest), e.size, 1)
}

// cut removes count consecutive entries from node i. The entries occupy the byte range [end-size, end).
func (s *nodes) cut(i, end, size int, count uint32) {
	n := &s.list[i]
	s.n -= int(count)
	if n.count == count {
		s.free(n)
		s.delete(i)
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

// release frees approximately the given number of entries and reports whether all entries have now been freed. Once
// release has been called, no other method may be used.
func (s *nodes) release(entries int) bool {
	for ; entries > 0 && len(s.list) > 0; s.list = s.list[:len(s.list)-1] {
		n := &s.list[len(s.list)-1]
		entries -= int(n.count)
		s.free(n)
	}
	return len(s.list) == 0
}
