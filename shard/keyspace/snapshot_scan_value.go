package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
)

// valueCursor is the position of the cursor inside a large value.
type valueCursor struct {
	key     Key    // owns the memory of its name
	destKey *Key   // the key to use in the copy, if it differs
	started bool   // part of the value has been copied
	at      int    // number of list elements or string bytes copied
	pos     uint64 // table elements before this scan position have been copied
	next    []byte // parts of an OrderedObject before this name have been copied
	batch   int    // number of table elements that take about largeValueBytes
}

func scanPosition(h uint64) uint64 { return h >> (64 - data.ScanBits) }

func newValueCursor(ks *Keyspace, k Key, r data.Ref) *valueCursor {
	in := &valueCursor{key: k}
	if o := ks.Object(r); o != nil {
		in.batch = min(scanBatch, 1+largeValueBytes*o.Len()/int(o.MemBytes()))
	}
	return in
}

// scanValue copies the next piece of a large value, until the operation buffer reaches the length end. Each piece
// starts with the key and its expiry.
func (w *SnapshotScan) scanValue(end int) {
	in, r, more := w.value, w.changes, false
	at := w.ks.lookup(&in.key)
	fresh := byte(1)
	if in.started {
		fresh = 0
	}
	as := &in.key
	if in.destKey != nil {
		as = in.destKey
	}
	r.open(as, at, fresh)
	in.started = true
	switch o := w.ks.Object(at).(type) {
	case ListObject:
		o.Items(in.at, func(text []byte) bool {
			r.ops = appendText(append(r.ops, opItem), text)
			in.at++
			return len(r.ops) < end
		})
		more = in.at < o.Len()
	case OrderedObject:
		more = w.readParts(o, end)
	case TableObject:
		more = w.readElements(o)
	default:
		val := w.ks.Arena.Val(at)
		part := val[in.at:min(in.at+largeValueBytes, len(val))]
		r.ops = appendText(binary.AppendUvarint(append(r.ops, opBytes), uint64(in.at)), part)
		in.at += len(part)
		more = in.at < len(val)
	}
	if !more {
		w.value = nil
		w.sent++
	}
}

// readElements copies the next elements of a table and reports whether more remain.
func (w *SnapshotScan) readElements(o TableObject) (more bool) {
	in, a := w.value, w.ks.Arena
	w.refs = w.refs[:0]
	next, done := o.Table().Scan(a, w.ks.hash, in.pos, in.batch, func(r data.Ref) { w.refs = append(w.refs, r) })
	for _, r := range w.refs {
		w.changes.element(a.Key(r), a.Val(r))
	}
	in.pos = next
	return !done
}
