package rdb

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/list"
	"github.com/troupedb/troupe/shard/types/stream"
)

// Encoder serializes keys and values in RDB format. The caller must have exclusive access to the keyspace during each
// call. An Encoder is not safe for concurrent use.
type Encoder struct {
	// NoCompression disables LZF compression of strings.
	NoCompression bool
	// If Access is set, the output includes each key's idle time or, if LFU is also set, its access frequency.
	Access, LFU bool

	lzf         compressor
	compressBuf []byte
	pack        listpack.Pack
	refs        []data.Ref
}

// Cursor tracks the progress of encoding a large value. The value must not change until it is fully encoded.
type Cursor struct {
	ks     *keyspace.Keyspace
	text   []byte          // the value, if it is a string
	object keyspace.Object // the value, if it is a collection
	pos    uint64          // next byte offset, list index, stream node or table scan position
}

// Resume returns a Cursor for the large value in record r, at a position returned by Cursor.Position.
func Resume(ks *keyspace.Keyspace, r data.Ref, pos uint64) *Cursor {
	cursor := &Cursor{ks: ks, pos: pos, object: ks.Object(r)}
	if cursor.object == nil {
		cursor.text = ks.Arena.Val(r)
	}
	return cursor
}

// Position returns the progress of the encoding, for use with Resume.
func (c *Cursor) Position() uint64 { return c.pos }

// Key appends the key of record r and its entire value.
func (e *Encoder) Key(dst []byte, ks *keyspace.Keyspace, r data.Ref) []byte {
	dst, cursor := e.Begin(dst, ks, r)
	for more := cursor != nil; more; {
		dst, more = e.More(dst, cursor, 1<<30)
	}
	return dst
}

// Begin appends the key of record r and its value. For a large value it appends only the start and returns a non-nil
// Cursor, which must be passed to More.
func (e *Encoder) Begin(dst []byte, ks *keyspace.Keyspace, r data.Ref) ([]byte, *Cursor) {
	if expiry := ks.Expiry(r); expiry != 0 {
		dst = binary.LittleEndian.AppendUint64(append(dst, opExpiryMillis), uint64(expiry))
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

// Value appends the type and value of record r, without the key. As with Begin, a non-nil Cursor means that the value
// is large and must be completed with More.
func (e *Encoder) Value(dst []byte, ks *keyspace.Keyspace, r data.Ref) ([]byte, *Cursor) {
	return e.value(append(dst, typeOf(ks, r)), ks, r)
}

// typeOf returns the RDB type of the value in record r.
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

// value appends the value of record r, or only its start if it is large.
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

// scanBatch is the number of table elements that are encoded at a time.
const scanBatch = 128

// More appends approximately limit more bytes of a large value. more is false once the value is complete.
func (e *Encoder) More(dst []byte, cursor *Cursor, limit int) (out []byte, more bool) {
	end := len(dst) + limit
	switch object := cursor.object.(type) {
	case nil:
		part := cursor.text[cursor.pos:]
		part = part[:min(limit, len(part))]
		cursor.pos += uint64(len(part))
		return append(dst, part...), cursor.pos < uint64(len(cursor.text))
	case *list.Long:
		object.EachNode(int(cursor.pos), func(entries []byte, n int, plain bool) bool {
			dst = e.node(dst, entries, n, plain)
			cursor.pos += uint64(n)
			return len(dst) < end
		})
		return dst, cursor.pos < uint64(object.Len())
	case *stream.Stream:
		for ; cursor.pos < uint64(object.Nodes()); cursor.pos++ {
			if len(dst) >= end {
				return dst, true
			}
			dst = e.streamNode(dst, object, int(cursor.pos))
		}
		return e.streamTrailer(dst, object), false
	}
	object := cursor.object.(keyspace.TableObject)
	arena, done := cursor.ks.Arena, false
	for !done && len(dst) < end {
		e.refs = e.refs[:0]
		cursor.pos, done = object.Table().Scan(arena, cursor.ks.Hasher(), cursor.pos, scanBatch,
			func(r data.Ref) { e.refs = append(e.refs, r) })
		for _, r := range e.refs {
			dst = e.Element(dst, object.Kind(), arena.Key(r), arena.Val(r))
		}
	}
	return dst, !done
}

// Element appends an element of a large set, sorted set or hash. val is encoded as in keyspace.TableObject.
func (e *Encoder) Element(dst []byte, kind keyspace.Kind, name, val []byte) []byte {
	dst = e.text(dst, name)
	switch kind {
	case keyspace.Hash:
		return e.text(dst, val)
	case keyspace.SortedSet: // val is the score, already in RDB format
		return append(dst, val...)
	}
	return dst
}

// node appends one quicklist node. Like Redis 7.0, it writes a plain node only for an element that is too large for any
// listpack.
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

// maxPackedElement is the size in bytes below which a list element is written inside a listpack.
const maxPackedElement = 1 << 29
