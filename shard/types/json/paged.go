package json

import (
	"encoding/binary"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// pagedDocument is a document that is divided into pages; see needsPages. Each page is a part, whose name is the
// page's ID in big-endian order.
type pagedDocument struct {
	keyspace.Link
	ks    *keyspace.Keyspace
	pages jsondoc.Pages
	name  [partNameBytes]byte // see partName
}

var (
	_ keyspace.SplicedObject    = (*pagedDocument)(nil)
	_ keyspace.ConsistentObject = (*pagedDocument)(nil)
)

func newPagedDocument(ks *keyspace.Keyspace) *pagedDocument {
	d := &pagedDocument{ks: ks}
	d.pages.WillChange = func(id uint64) { ks.WillSetPart(d, d.partName(id)) }
	d.pages.WillSplice = func(id uint64, offset int, removed, text []byte) {
		ks.WillSplicePart(d, d.partName(id), offset, removed, text)
	}
	return d
}

const (
	// A document of up to 1/alwaysPackedDivisor of json-max-packed-bytes is packed, however it is used.
	alwaysPackedDivisor = 32
	// maxPackedChildren is the number of children that a search in a larger packed document may have to pass.
	maxPackedChildren = 256
)

// needsPages reports whether a packed document should be divided. The packed form is smaller, and faster to store and
// to read as a whole, but the time for an edit or a search grows with its size. isEdited means that a command has
// changed a part of the document.
func needsPages(cfg *engine.Config, document []byte, isEdited bool) bool {
	return len(document) > max(cfg.JSONMaxPacked/alwaysPackedDivisor, pageBytes(cfg)) &&
		(isEdited || len(document) > cfg.JSONMaxPacked || jsondoc.Root(document).IsWide(maxPackedChildren))
}

// divide returns the paged form of a packed document.
func divide(ks *keyspace.Keyspace, cfg *engine.Config, document []byte) *pagedDocument {
	d := newPagedDocument(ks)
	d.pages.PageBytes = pageBytes(cfg)
	d.pages.Commit(document)
	d.charge()
	return d
}

func pageBytes(cfg *engine.Config) int { return min(cfg.JSONMaxPacked, jsondoc.MaxPageBytes) }

// documentOf returns the document in record r. paged is nil if it is packed.
func documentOf(ks *keyspace.Keyspace, r data.Ref) (root jsondoc.Value, paged *pagedDocument) {
	if ks.IsPacked(r) {
		return jsondoc.Root(ks.Arena.Val(r)), nil
	}
	paged = ks.Object(r).(*pagedDocument)
	return paged.pages.Root(), paged
}

// Root returns the document in record r. ok is false while some of its pages have yet to arrive.
func Root(ks *keyspace.Keyspace, r data.Ref) (root jsondoc.Value, ok bool) {
	root, paged := documentOf(ks, r)
	return root, paged == nil || paged.Consistent()
}

const partNameBytes = 8

func appendPartName(dst []byte, id uint64) []byte { return binary.BigEndian.AppendUint64(dst, id) }

// partName returns the name of a page, which is valid until the next call.
func (d *pagedDocument) partName(id uint64) []byte { return appendPartName(d.name[:0], id) }

func parsePartName(name []byte) (id uint64, ok bool) {
	if len(name) != partNameBytes {
		return 0, false
	}
	return binary.BigEndian.Uint64(name), true
}

// charge reports the document's memory usage to its keyspace.
func (d *pagedDocument) charge() { d.ks.SetHeapBytes(&d.Link, d.MemBytes()) }

// Kind implements keyspace.Object.
func (*pagedDocument) Kind() keyspace.Kind { return Kind }

// Encoding implements keyspace.Object.
func (*pagedDocument) Encoding() string { return encoding }

// Len implements keyspace.Object.
func (d *pagedDocument) Len() int { return d.pages.Len() }

// MemBytes implements keyspace.Object.
func (d *pagedDocument) MemBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*d)) + int64(d.pages.MemBytes())
}

// Release implements keyspace.Object. The pages are not in the arena, so the garbage collector frees them.
func (*pagedDocument) Release(int) bool { return true }

// Consistent implements keyspace.ConsistentObject.
func (d *pagedDocument) Consistent() bool { return d.pages.Consistent() }

// Part implements keyspace.OrderedObject.
func (d *pagedDocument) Part(name []byte) (val []byte, ok bool) {
	if id, ok := parsePartName(name); ok {
		return d.pages.Get(id)
	}
	return nil, false
}

// Parts implements keyspace.OrderedObject. from is the name of a page, or empty.
func (d *pagedDocument) Parts(from []byte, f func(name, val []byte) bool) {
	first, _ := parsePartName(from)
	for id, page := range d.pages.From(first) {
		if !f(d.partName(id), page) {
			return
		}
	}
}

// Put implements keyspace.NamedObject.
func (d *pagedDocument) Put(name, val []byte) bool {
	defer d.charge()
	id, ok := parsePartName(name)
	return ok && d.pages.Put(id, val)
}

// Splice implements keyspace.SplicedObject.
func (d *pagedDocument) Splice(name []byte, s keyspace.Splice) bool {
	defer d.charge()
	id, ok := parsePartName(name)
	return ok && d.pages.Splice(id, s.From, s.To, s.Text)
}

// Drop implements keyspace.NamedObject.
func (d *pagedDocument) Drop(name []byte) {
	if id, ok := parsePartName(name); ok {
		d.pages.Drop(id)
		d.charge()
	}
}
