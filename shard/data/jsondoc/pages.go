package jsondoc

import (
	"bytes"
	"hash/maphash"
	"iter"
	"slices"

	"github.com/tidwall/btree"
	"github.com/troupedb/troupe/actors/invariants"
)

// Bounds for Pages.PageBytes. The upper one lets a leaf with its first byte fit in 1 KiB.
const (
	MinPageBytes = 32
	MaxPageBytes = 1023
)

const (
	rootID = 0
	// maxID is the greatest ID that Put accepts. It leaves room for more pages than a document can ever get.
	maxID = 1 << 62
	// draftFlag marks an ID as an index into Pages.drafts.
	draftFlag = 1 << 63

	// pageOverheadBytes estimates the memory that a page needs in Pages.stored, whose nodes are partly empty.
	pageOverheadBytes = 80
)

// Pages holds a large document as numbered pages, so that an edit copies only the pages that lead to its targets. A
// value that is larger than a page is replaced by a reference. The children of such a container are in the leaves of a
// B-tree, whose references count the children and bytes below them.
//
// An Editor never changes a stored page. It adds drafts or plans an edit in place, which Commit carries out and
// DiscardDrafts forgets.
//
// These invariants hold, except while a copy is being built with Put and Drop:
//
//  1. Exactly one reference leads to each page but the root page, and it agrees with that page's summary.
//  2. A container that is not itself behind a reference contains no reference.
//  3. If one leaf of an array has a format that is narrower than Float64, then all of its leaves have that format.
//
// The zero value has no pages. Pages is not safe for concurrent use, even by readers.
type Pages struct {
	// PageBytes is the size to which an edit fills a leaf. It must be set before an edit, and may differ between edits.
	PageBytes int
	// WillChange, if not nil, is called before the page with the given ID is added, changed or removed.
	WillChange func(id uint64)
	// WillSplice, if not nil, is called instead before the bytes removed, at an offset in a page, are replaced with
	// text.
	WillSplice func(id uint64, offset int, removed, text []byte)

	stored      btree.Map[uint64, *storedPage]
	storedBytes int
	balance     uint64 // the sum of storedPage.balance

	drafts     []page
	draftBytes int

	plan *plan // nil unless an edit in place awaits its Commit

	indexes nameIndexes
}

type storedPage struct {
	page
	// balance is the hash of the reference that should lead to the page, minus the hashes of the references in it.
	balance uint64
}

// hashSeed is secret, so that neither pages nor names can be chosen for their hashes. Nothing stored depends on it.
var hashSeed = maphash.MakeSeed()

func (r reference) hash() uint64 { return maphash.Bytes(hashSeed, r[1:]) }

// Consistent reports in constant time whether the pages form a document. The hashes cancel out if invariant 1 holds,
// which also rules out that the root leads to a cycle. Put has checked the other invariants.
func (p *Pages) Consistent() bool { return p.balance == 0 && p.page(rootID) != nil }

// Root returns the outermost value. The pages must be consistent. The value is valid until a page changes.
func (p *Pages) Root() Value { return Value{data: p.page(rootID), pages: p} }

// Len returns the number of stored pages.
func (p *Pages) Len() int { return p.stored.Len() }

// MemBytes estimates the heap memory of the stored pages and their indexes.
func (p *Pages) MemBytes() int { return p.storedBytes + p.indexes.bytes }

// Get returns a stored page, which the caller must not change.
func (p *Pages) Get(id uint64) (content []byte, ok bool) {
	if s, ok := p.stored.Get(id); ok {
		return s.page, true
	}
	return nil, false
}

// From yields the stored pages whose IDs are at least first, in the order of their IDs.
func (p *Pages) From(first uint64) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		p.stored.Ascend(first, func(id uint64, s *storedPage) bool { return yield(id, s.page) })
	}
}

// Put stores a copy of a page from an untrusted source, and reports whether it is valid. Pages may arrive in any order.
func (p *Pages) Put(id uint64, content []byte) bool { return p.putUntrusted(id, bytes.Clone(content)) }

// maxSplicedBytes is the length of the longest page that can be spliced anywhere, which takes time in proportion to it.
const maxSplicedBytes = 2 * MaxPageBytes

// Splice is like Put, but replaces only the bytes [from, to) of a page. It accepts what WillSplice reports, and the
// inverse of that.
func (p *Pages) Splice(id uint64, from, to int, text []byte) bool {
	s, ok := p.stored.Get(id)
	if !ok || to > len(s.page) {
		return false
	}
	size := len(s.page) - (to - from) + len(text)
	if s.page[0] != tagString || from == 0 || to < len(s.page) {
		return max(len(s.page), size) <= maxSplicedBytes &&
			p.putUntrusted(id, slices.Concat(s.page[:from], text, s.page[to:]))
	}
	if size < 2 || size-1 > MaxBytes {
		return false
	}
	p.splice(id, s, from, to, text)
	p.balance -= s.balance
	s.balance = s.summarize().reference(id).hash()
	p.balance += s.balance
	return true
}

// splice replaces the bytes [from, to) of a stored page in place. The caller must update the balance.
func (p *Pages) splice(id uint64, s *storedPage, from, to int, text []byte) {
	p.reportSplice(id, from, s.page[from:to], text)
	p.storedBytes -= cap(s.page)
	if size := len(s.page) - (to - from) + len(text); size > cap(s.page) && size <= maxSplicedBytes {
		s.page = slices.Concat(s.page[:from], text, s.page[to:]) // Replace would double the capacity.
	} else {
		s.page = slices.Replace(s.page, from, to, text...)
	}
	p.storedBytes += cap(s.page)
}

// reportSplice calls WillSplice without the bytes that stay the same at either end.
func (p *Pages) reportSplice(id uint64, offset int, removed, text []byte) {
	isShort := offset+max(len(removed), len(text)) <= maxSplicedBytes // Any other splice must reach the page's end.
	for len(removed) > 0 && len(text) > 0 && removed[0] == text[0] {
		offset, removed, text = offset+1, removed[1:], text[1:]
	}
	for isShort && len(removed) > 0 && len(text) > 0 && removed[len(removed)-1] == text[len(text)-1] {
		removed, text = removed[:len(removed)-1], text[:len(text)-1]
	}
	if p.WillSplice != nil && len(removed)+len(text) > 0 {
		p.WillSplice(id, offset, removed, text)
	}
}

// putUntrusted is like Put, but takes ownership of pg.
func (p *Pages) putUntrusted(id uint64, pg page) bool {
	var self reference
	if id > maxID || !pg.isValid(id == rootID) {
		return false
	}
	if id != rootID {
		s := pg.summarize()
		if s.level > maxLevel || s.height > MaxDepth || s.size > MaxBytes || s.count > s.size {
			return false
		}
		self = s.reference(id)
	}
	p.indexes = nameIndexes{} // It is not known which object the page belongs to.
	p.set(id, pg, self)
	return true
}

// Drop removes a page if it exists.
func (p *Pages) Drop(id uint64) { p.set(id, nil, nil) }

// page returns a stored page or a draft.
func (p *Pages) page(id uint64) page {
	if id&draftFlag != 0 {
		return p.drafts[id&^draftFlag]
	}
	pg, _ := p.Get(id)
	return pg
}

// set stores pg, or removes the page if pg is nil. self is the reference to pg, or nil for the root page.
func (p *Pages) set(id uint64, pg page, self reference) {
	p.indexes.forget(id)
	old, existed := p.stored.Get(id)
	switch {
	case !existed && pg == nil, existed && bytes.Equal(old.page, pg):
		return
	case existed && pg != nil && max(len(old.page), len(pg)) <= maxSplicedBytes:
		p.reportSplice(id, 0, old.page, pg)
	case p.WillChange != nil:
		p.WillChange(id)
	}
	if existed {
		p.balance, p.storedBytes = p.balance-old.balance, p.storedBytes-cap(old.page)-pageOverheadBytes
	}
	if pg == nil {
		p.stored.Delete(id)
		return
	}
	s := &storedPage{page: pg}
	if self != nil {
		s.balance = self.hash()
	}
	for r := range pg.references() {
		s.balance -= r.hash()
	}
	p.stored.Set(id, s)
	p.balance, p.storedBytes = p.balance+s.balance, p.storedBytes+cap(pg)+pageOverheadBytes
}

// addDraft takes ownership of pg, and returns the reference to it.
func (p *Pages) addDraft(pg page) reference {
	p.drafts, p.draftBytes = append(p.drafts, pg), p.draftBytes+len(pg)
	return pg.summarize().reference(draftFlag | uint64(len(p.drafts)-1))
}

// DiscardDrafts frees the result of an edit that will not be committed.
func (p *Pages) DiscardDrafts() { p.drafts, p.draftBytes, p.indexes.drafts, p.plan = nil, 0, nil, nil }

// Commit replaces the document. document is the result of an Editor for p.Root, or else a packed string or container
// that has more than p.PageBytes.
func (p *Pages) Commit(document []byte) {
	if p.plan != nil {
		p.plan.carryOut(p)
	} else {
		p.commitDrafts(document)
	}
	p.DiscardDrafts()
	if invariants.Enabled && !p.Consistent() {
		panic("jsondoc: an edit has left the pages inconsistent")
	}
}

func (p *Pages) commitDrafts(document []byte) {
	root := reference(document)
	if !Root(document).IsPaged() {
		root = p.draftValue(Root(document))
	}
	rootPage := page(root.appendAs(nil, tagReference))
	c := commit{Pages: p, kept: map[uint64]bool{}}
	c.lastID, _, _ = p.stored.Max()
	if p.Len() > 0 {
		c.findKept(rootPage)
		c.findUnused(p.page(rootID))
	}
	c.storeDrafts(rootPage)
	p.set(rootID, rootPage, nil)
	for _, id := range c.unused {
		p.Drop(id)
	}
}

// commit is the state of Pages.Commit. Drafts take the IDs of the pages that they replace, in the same order. An edit
// that keeps the size of a leaf therefore leaves the pages above it as they were, and those are not reported.
type commit struct {
	*Pages
	kept   map[uint64]bool // the stored pages to which drafts refer
	unused []uint64        // the stored pages that are not part of the new document
	lastID uint64
}

func (c *commit) findKept(draft page) {
	for r := range draft.references() {
		if r.id()&draftFlag != 0 {
			c.findKept(c.page(r.id()))
		} else {
			c.kept[r.id()] = true
			if r[0] == tagRun { // The page may have been the top of its object until now.
				c.indexes.forget(r.id())
			}
		}
	}
}

func (c *commit) findUnused(stored page) {
	for r := range stored.references() {
		if !c.kept[r.id()] {
			c.unused = append(c.unused, r.id())
			c.indexes.forget(r.id())
			c.findUnused(c.page(r.id()))
		}
	}
}

// storeDrafts stores the drafts below parent, and writes their new IDs into parent.
func (c *commit) storeDrafts(parent page) {
	for r := range parent.references() {
		if r.id()&draftFlag != 0 {
			draft, update := c.page(r.id()), c.indexes.of(r.id())
			r.setID(c.takeID())
			c.storeDrafts(draft)
			c.set(r.id(), draft, r)
			if r[0] == tagReference {
				c.indexes.store(r.id(), update)
			}
		}
	}
}

func (c *commit) takeID() (id uint64) {
	if len(c.unused) == 0 {
		c.lastID++
		return c.lastID
	}
	id, c.unused = c.unused[0], c.unused[1:]
	return id
}
