package jsondoc

import (
	"bytes"
	"encoding/binary"
)

// Most edits change a few bytes of one leaf, and the sizes and counts in the references that lead to it. Such an edit
// is made in place, which is many times faster than drafting new pages. It is planned first, because an edit that fails
// must have no effect. The functions in this file return false if an edit needs drafts after all.

// plan is an edit in place.
type plan struct {
	splices []leafSplice // Each of them is in another leaf.
	hops    []hop        // the memory of their routes
	texts   []byte       // the memory of their texts
	object  uint64       // the top page of the object to which names applies
	names   []nameChange
	counts  [8]byte // see carryOut
}

// hop is a reference on the way to a leaf, and the page to which it leads.
type hop struct {
	reference // nil for the root page; otherwise it points into the previous hop's page
	to        *storedPage
}

func (h hop) pageID() uint64 {
	if h.reference == nil {
		return rootID
	}
	return h.id()
}

// route leads from the root page to a leaf or a long string.
type route []hop

func (r route) leaf() hop { return r[len(r)-1] }

// leafSplice replaces the bytes [from, to) of a leaf with text, which changes the number of its children by added.
type leafSplice struct {
	route
	from, to int
	text     []byte
	added    int
}

func (s *leafSplice) growth() int { return len(s.text) - (s.to - s.from) }

// reset empties the plan and drops its references to the document.
func (pl *plan) reset() {
	clear(pl.splices)
	clear(pl.hops)
	clear(pl.names)
	pl.splices, pl.hops, pl.texts, pl.names = pl.splices[:0], pl.hops[:0], pl.texts[:0], pl.names[:0]
}

// growth returns the change in the size of the document.
func (pl *plan) growth() (n int) {
	for i := range pl.splices {
		n += pl.splices[i].growth()
	}
	return n
}

// copiedBytes returns the length of the pages that have no room for their splices.
func (pl *plan) copiedBytes() (n int) {
	for i := range pl.splices {
		if pg := pl.splices[i].leaf().to.page; len(pg)+pl.splices[i].growth() > cap(pg) {
			n += len(pg)
		}
	}
	return n
}

// offsetOf returns the position of a subslice in pg.
func (pg page) offsetOf(part []byte) int { return cap(pg) - cap(part) }

func (pl *plan) follow(p *Pages, r reference) page {
	h := hop{reference: r}
	h.to, _ = p.stored.Get(h.pageID())
	pl.hops = append(pl.hops, h)
	return h.to.page
}

// locate returns the route to the page that has the entry of v, and the child in that page that is v or contains it.
func (pl *plan) locate(v Value) (_ route, child Value) {
	first := len(pl.hops)
	child = Value{data: pl.follow(v.pages, nil), pages: v.pages}
	for child.IsPaged() && child.depth < v.depth {
		r := child.wholeRun()
		for pg := pl.follow(v.pages, r.reference); r.level() > leafLevel; pg = pl.follow(v.pages, r.reference) {
			for ; v.offset >= r.offset+reference(pg).size(); pg = pg[referenceBytes:] {
				r.offset += reference(pg).size()
			}
			r.reference = reference(pg[:referenceBytes])
		}
		if r.depth == v.depth {
			return pl.hops[first:], v
		}
		for c := r.children(); c.offset <= v.offset && c.Next(); {
			child = c.Value
		}
	}
	return pl.hops[first:], child
}

// child returns a splice that removes the child of a paged container at the given index, including its name, and a
// Cursor that is at this child.
func (pl *plan) child(container Value, index int) (s leafSplice, c Cursor) {
	c = container.Children()
	c.Skip(index)
	entry := c.rest
	c.Next()
	s.route, _ = pl.locate(c.Value)
	s.from, s.added = s.leaf().to.offsetOf(entry), -1
	s.to = s.from + len(entry) - len(c.rest)
	return s, c
}

// end returns an empty splice after the last child of a paged container, or after the last byte of a long string.
func (pl *plan) end(v Value) leafSplice {
	first := len(pl.hops)
	pl.locate(v)
	pg := pl.follow(v.pages, v.data)
	for pg[0] == tagRun {
		pg = pl.follow(v.pages, reference(pg[len(pg)-referenceBytes:]))
	}
	return leafSplice{route: pl.hops[first:], from: len(pg), to: len(pg)}
}

// add plans a splice that replaces the child old, if there is one, with entries that have tags. The leaf must keep its
// format and its height, and must become neither too long nor too short.
func (pl *plan) add(p *Pages, s leafSplice, old Value, entries []byte) bool {
	leaf, start := s.leaf(), len(pl.texts)
	if old.IsPaged() || p.needsPages(entries) || !leaf.keepsHeight(old, entries) {
		return false
	}
	switch format := formatOf(leaf.layout()); {
	case format == Mixed, len(entries) == 0:
		pl.texts = append(pl.texts, entries...)
	case floatFormat(entries, format) == format:
		pl.texts = appendWithoutTags(pl.texts, entries, format)
	default:
		return false
	}
	s.text = pl.texts[start:]
	size := len(leaf.to.page) - 1 + s.growth()
	if s.growth() > 0 && size > p.PageBytes || s.growth() < 0 && size < p.PageBytes/fillDivisor || !s.isSpliceable() {
		return false
	}
	pl.splices = append(pl.splices, s)
	return true
}

// isSpliceable reports whether Pages.Splice can repeat changes along the route. A long name can prevent that.
func (r route) isSpliceable() bool {
	for _, h := range r {
		if len(h.to.page) > maxSplicedBytes && h.to.page[0] != tagString {
			return false
		}
	}
	return true
}

// keepsHeight reports whether the height of a leaf stays the same if entries replace the child old.
func (h hop) keepsHeight(old Value, entries []byte) bool {
	highest, added := h.height()-1, 0
	for c := (Cursor{rest: entries}); c.Next(); {
		added = max(added, c.Value.Height())
	}
	if added >= highest || old.Height() < highest {
		return added <= highest
	}
	for c := (Cursor{rest: h.to.page[1:]}); c.Next(); {
		if &c.Value.data[0] != &old.data[0] && c.Value.Height() == highest {
			return true
		}
	}
	return false
}

// insert plans to insert count children into a paged container, before the given index.
func (pl *plan) insert(container Value, index int, entries []byte, count int) bool {
	var s leafSplice
	if index == container.Len() {
		s = pl.end(container)
	} else {
		s, _ = pl.child(container, index)
	}
	s.to, s.added = s.from, count
	return pl.add(container.pages, s, Value{}, entries)
}

// remove plans to remove a child of a paged container. The last member of an object takes its place.
func (pl *plan) remove(container Value, index int) bool {
	s, c := pl.child(container, index)
	if c.isObject {
		pl.changeName(container, c.Name, removedName)
	}
	if !c.isObject || index == container.Len()-1 {
		return pl.add(container.pages, s, c.Value, nil)
	}
	tail, last := pl.child(container, container.Len()-1)
	pl.changeName(container, last.Name, removedName)
	pl.changeName(container, last.Name, index)
	s.added = 0
	return s.leaf().to != tail.leaf().to && pl.add(container.pages, tail, last.Value, nil) &&
		pl.add(container.pages, s, c.Value, tail.leaf().to.page[tail.from:tail.to])
}

func (pl *plan) changeName(object Value, name []byte, position int) {
	pl.object, pl.names = reference(object.data).id(), append(pl.names, nameChange{name, position})
}

// extend plans to append to a long string. suffix must stay valid until the commit.
func (pl *plan) extend(v Value, suffix []byte) bool {
	s := pl.end(v)
	s.text = suffix
	pl.splices = append(pl.splices, s)
	return s.isSpliceable()
}

// carryOut changes the pages.
func (pl *plan) carryOut(p *Pages) {
	if len(pl.names) > 0 { // This comes first, because the names point into the pages.
		p.indexes.store(pl.object, indexUpdate{p.indexes.stored[pl.object], pl.names})
	}
	for _, s := range pl.splices {
		p.splice(s.leaf().id(), s.leaf().to, s.from, s.to, s.text)
		for i := len(s.route) - 1; i > 0 && (s.growth() != 0 || s.added != 0); i-- {
			h, parent := s.route[i], s.route[i-1]
			binary.LittleEndian.PutUint32(pl.counts[:], h.size()+uint32(s.growth()))
			binary.LittleEndian.PutUint32(pl.counts[4:], uint32(h.count()+s.added))
			counts, oldHash := h.reference[idPosition-len(pl.counts):idPosition], h.hash()
			p.reportSplice(parent.pageID(), parent.to.offsetOf(counts), counts, pl.counts[:])
			copy(counts, pl.counts[:])
			change := h.hash() - oldHash
			h.to.balance, parent.to.balance = h.to.balance+change, parent.to.balance-change
			if h.reference[0] == tagReference { // The remaining hops belong to outer containers.
				s.added = 0
			}
		}
	}
}

// planned appends the paged value v unchanged, and records b.plan as the edit that is still to be applied to it.
func (b *Builder) planned(v Value) {
	b.pages.plan = b.plan
	b.Value(v)
}

// applyToOne is Editor.rewrite for the root of a paged document that has one target.
func (e *Editor) applyToOne(root, v Value) error {
	pl := &e.ownPlan
	if e.change != nil && v.IsPaged() {
		e.plan = pl // The change may plan itself; see Builder.plan.
		err := e.rewrite(v)
		e.plan = nil
		if err != nil {
			return err
		}
		return e.finishOne(root, v, e.pages.plan != nil)
	}
	way, child := pl.locate(v)
	if e.change == nil && child.depth == v.depth {
		if pl.remove(parentOf(root, v)) {
			return e.finishOne(root, v, true)
		}
		return e.rewrite(root)
	}
	if err := e.rewrite(child); err != nil {
		return err
	}
	from := way.leaf().to.offsetOf(child.data)
	s := leafSplice{route: way, from: from, to: from + len(child.data)}
	return e.finishOne(root, child, pl.add(e.pages, s, child, e.Buf))
}

// finishOne ends an edit that has been planned, or else has left the replacement for v in Buf.
func (e *Editor) finishOne(root, v Value, isPlanned bool) error {
	if isPlanned {
		e.Buf, e.pages.plan = append(e.Buf[:0], root.data...), &e.ownPlan
		return nil
	}
	if v.depth == 0 {
		return nil
	}
	replacement := bytes.Clone(e.Buf)
	e.Buf, e.pending = e.Buf[:0], append(e.all[:0], target{offset: v.offset})
	e.change = func(b *Builder, _ int, _ Value) error {
		b.Buf = append(b.Buf, replacement...)
		return nil
	}
	return e.rewrite(root)
}

// parentOf returns the container of v, which must be paged, and the index of v in it.
func parentOf(root, v Value) (parent Value, index int) {
	for child := root; child.depth < v.depth; {
		c := child.Children()
		c.seekOffset(v.offset)
		for c.offset <= v.offset {
			c.Next()
		}
		parent, child, index = child, c.Value, int(c.index)-1
	}
	return parent, index
}
