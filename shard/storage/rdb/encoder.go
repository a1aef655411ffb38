package rdb

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/list"
	"github.com/troupedb/troupe/shard/types/stream"
)

// Encoder writes keys and values of keyspaces in the format of RDB files. The caller owns the keyspaces
// during the calls. It is not safe for concurrent use.
type Encoder struct {
	// Plain leaves texts uncompressed.
	NoCompression bool
	// Access writes when keys were last used, or with an LFU policy, how often.
	Access, LFU bool

	lzf         compressor
	compressBuf []byte
	pack        listpack.Pack
	refs        []data.Ref
}

// Rest is what is still to be written of a large value. The value must not change until all is written.
type Cursor struct {
	ks     *keyspace.Keyspace
	text   []byte          // of a string
	object keyspace.Object // else
	pos    uint64          // the next byte, element of a list, or position in the scan of a table
}

// Resume returns the rest of the large value in record r from where At has told.
func Resume(ks *keyspace.Keyspace, r data.Ref, at uint64) *Cursor {
	remaining := &Cursor{ks: ks, pos: at, object: ks.Object(r)}
	if remaining.object == nil {
		remaining.text = ks.Arena.Val(r)
	}
	return remaining
}

// At returns how far the value is written, for Resume.
func (r *Cursor) Position() uint64 { return r.pos }

// Key appends the key of record r and its whole value.
func (e *Encoder) Key(dst []byte, ks *keyspace.Keyspace, r data.Ref) []byte {
	dst, remaining := e.Begin(dst, ks, r)
	for more := remaining != nil; more; {
		dst, more = e.More(dst, remaining, 1<<30)
	}
	return dst
}

// Begin appends the key of record r, and its value unless that is large: then More appends the rest of it,
// which is not nil.
func (e *Encoder) Begin(dst []byte, ks *keyspace.Keyspace, r data.Ref) ([]byte, *Cursor) {
	if at := ks.Expiry(r); at != 0 {
		dst = binary.LittleEndian.AppendUint64(append(dst, opExpiryMillis), uint64(at))
	}
	switch {
	case e.Access && e.LFU:
		dst = append(dst, opFrequency, ks.Frequency(r))
	case e.Access:
		dst = appendLength(append(dst, opIdle), uint64(ks.IdleSeconds(r)))
	}
	dst = e.text(append(dst, typeOf(ks, r)), ks.Arena.Key(r))
	return e.value(dst, ks, r)
}

// Value appends the value of record r, without its key, as Begin does.
func (e *Encoder) Value(dst []byte, ks *keyspace.Keyspace, r data.Ref) ([]byte, *Cursor) {
	return e.value(append(dst, typeOf(ks, r)), ks, r)
}

// typeOf returns the type under which the value of record r is written.
func typeOf(ks *keyspace.Keyspace, r data.Ref) byte {
	types := [...]struct{ packed, large byte }{
		keyspace.String:    {typeString, typeString},
		keyspace.List:      {typeListNodes, typeListNodes},
		keyspace.Set:       {typeSetIntset, typeSet},
		keyspace.SortedSet: {typeZSetListpack, typeSortedSet},
		keyspace.Hash:      {typeHashListpack, typeHash},
		keyspace.Stream:    {typeStream2, typeStream2},
	}[ks.Kind(r)]
	if ks.IsPacked(r) {
		return types.packed
	}
	return types.large
}

// value appends the value of record r, or its begin.
func (e *Encoder) value(dst []byte, ks *keyspace.Keyspace, r data.Ref) ([]byte, *Cursor) {
	val := ks.Arena.Val(r)
	switch kind := ks.Kind(r); {
	case kind == keyspace.String && ks.IsInt(r):
		return e.integer(dst, int64(binary.LittleEndian.Uint64(val))), nil
	case kind == keyspace.String && len(val) > maxCompressed:
		return appendLength(dst, uint64(len(val))), Resume(ks, r, 0)
	case kind == keyspace.List && ks.IsPacked(r):
		return e.text(append(dst, 1, nodePacked), val), nil
	case kind == keyspace.String || ks.IsPacked(r):
		return e.text(dst, val), nil
	}
	n := ks.Object(r).Len()
	if o, ok := ks.Object(r).(interface{ Nodes() int }); ok {
		n = o.Nodes()
	}
	return appendLength(dst, uint64(n)), Resume(ks, r, 0)
}

// scanBatch is how many elements of a table are written at a time.
const scanBatch = 128

// More appends the next elements of a large value, about most bytes. more is false once nothing is left.
func (e *Encoder) More(dst []byte, remaining *Cursor, limit int) (out []byte, more bool) {
	end := len(dst) + limit
	switch object := remaining.object.(type) {
	case nil:
		part := remaining.text[remaining.pos:]
		part = part[:min(limit, len(part))]
		remaining.pos += uint64(len(part))
		return append(dst, part...), remaining.pos < uint64(len(remaining.text))
	case *list.Long:
		object.EachNode(int(remaining.pos), func(entries []byte, n int, plain bool) bool {
			dst = e.node(dst, entries, n, plain)
			remaining.pos += uint64(n)
			return len(dst) < end
		})
		return dst, remaining.pos < uint64(object.Len())
	case *stream.Stream:
		for ; remaining.pos < uint64(object.Nodes()); remaining.pos++ {
			if len(dst) >= end {
				return dst, true
			}
			dst = e.streamNode(dst, object, int(remaining.pos))
		}
		return e.streamTrailer(dst, object), false
	}
	object := remaining.object.(keyspace.TableObject)
	arena, done := remaining.ks.Arena, false
	for !done && len(dst) < end {
		e.refs = e.refs[:0]
		remaining.pos, done = object.Table().Scan(arena, remaining.ks.Hasher(), remaining.pos, scanBatch, func(r data.Ref) { e.refs = append(e.refs, r) })
		for _, r := range e.refs {
			dst = e.Element(dst, object.Kind(), arena.Key(r), arena.Val(r))
		}
	}
	return dst, !done
}

// Element appends an element of a large set, sorted set or hash. val is as in keyspace.Tabled.
func (e *Encoder) Element(dst []byte, kind keyspace.Kind, name, val []byte) []byte {
	dst = e.text(dst, name)
	switch kind {
	case keyspace.Hash:
		return e.text(dst, val)
	case keyspace.SortedSet: // the score, as in the file
		return append(dst, val...)
	}
	return dst
}

// node appends a node of a list. Redis 7.0 has plain nodes only for what no listpack can hold.
func (e *Encoder) node(dst, entries []byte, n int, plain bool) []byte {
	switch {
	case !plain:
		e.pack = listpack.FromEntries(e.pack, entries, n)
	case len(entries) < maxPackedElement:
		e.pack = listpack.Init(e.pack).Append(entries)
	default:
		return e.text(append(dst, nodePlain), entries)
	}
	dst = e.text(append(dst, nodePacked), e.pack)
	if cap(e.pack) > maxRetainedBuffer {
		e.pack = nil
	}
	return dst
}

// mostPacked is up to how many bytes an element is written in a listpack.
const maxPackedElement = 1 << 29
