package keyspace

import (
	"bytes"

	"github.com/troupedb/troupe/shard/data"
)

// Walk copies a keyspace while it serves. The copy is a sequence of operations for an Import. The
// walk goes over all keys in the order of Scan; its frontier is how far it has come. When a key
// behind the frontier changes, the change follows as an operation. One ahead of it is copied when
// the walk reaches it. So the copy is exact once the walk is at its end and Next has no more.
//
// Changes of a running saga follow when that ends, see Free. Until then the copy has the values
// from before.
//
// The frontier also goes through large values: there it is an element, an index or an offset, see
// inside.
type SnapshotScan struct {
	ks      *Keyspace
	changes *Recorder // changes behind the frontier; the walk writes its operations there too
	dbs     [Databases]*cursor
	in      *inside // the large value that the frontier is in, nil: none
	// held tells whether a running saga may have changed the key; nil: all keys.
	held    func(k *Key) bool
	stopped bool   // the frontier waits in a large value that is held
	sent    int    // keys
	flushes uint64 // each has made the walk begin anew in a database
	each    int    // average bytes of the last keys
	spare   []byte // memory for operations
	refs    []data.Ref
	end     func()
}

// frontier is how far a walk is in a database.
type cursor struct {
	pos uint64 // the walk has passed the keys before it
	met int    // how many these are
	// pending are keys that the walk has passed but not copied yet. The copy will get their values
	// of that time.
	pending  names
	deferred names               // pending once nothing changes any more, see maxAgain
	busy     map[string]struct{} // pending until the saga ends that has held the key when the walk passed it
	many     map[string]int      // how often a large value was pending
}

const (
	// walkBatch is how many keys or elements the walk reads at a time, and maxBatches how many such
	// batches a call of Next has at most.
	scanBatch  = 128
	maxBatches = 64
	// insideFrom is from how many bytes on the frontier goes through a value.
	insideFrom = 64 << 10
	// maxAtOnce is how many bytes of a changed value are copied at once, which takes about 100 µs. A
	// larger value becomes pending.
	maxAtOnce = 1 << 20
	// maxDue is after how many bytes of changes Done writes their operations.
	maxDue = 256 << 10
	// maxAgain is how often a large value that has changed as a whole becomes pending. After that it
	// waits until nothing changes any more, as else the walk might never end.
	maxAgain = 4
)

// NewWalk begins a walk over ks. held tells whether a running saga may have changed a key, or, with
// nil, all keys. held itself may be nil if there are no sagas.
func NewSnapshotScan(ks *Keyspace, held func(k *Key) bool) *SnapshotScan {
	if held == nil {
		held = func(*Key) bool { return false }
	}
	w := &SnapshotScan{ks: ks, held: held, changes: NewNotes(ks)}
	w.changes.held = held
	w.changes.postpone = w.postpone
	for db := range w.dbs {
		w.dbs[db] = &cursor{}
	}
	w.end = ks.Observe(tail{w})
	return w
}

// Close ends the walk.
func (w *SnapshotScan) Close() { w.end() }

// Done is to be called after each command. It bounds the memory for changes.
func (w *SnapshotScan) Done() {
	if w.changes.weigh() > maxDue {
		w.changes.settle()
	}
}

// Free is to be called when a saga ends, for each key that it has locked, before another saga can
// change the key. So a key is copied even if there is always a saga that holds it.
func (w *SnapshotScan) Free(k *Key) {
	w.changes.free(k, true)
	d := w.dbs[k.DB]
	if _, isPending := d.busy[string(k.Name)]; isPending {
		delete(d.busy, string(k.Name))
		w.send(k)
	}
	if w.stopped && w.within(k) {
		w.stopped = false
		for end := len(w.changes.ops) + insideFrom; w.in != nil && len(w.changes.ops) < end; {
			w.goInside(end)
		}
	}
}

// Behind returns about how many bytes of changes wait for Next.
func (w *SnapshotScan) Behind() int { return len(w.changes.ops) + w.changes.weigh() }

// Sent returns how many keys were copied. A large value that is copied again counts again.
func (w *SnapshotScan) Sent() int { return w.sent }

// Left estimates how many keys are still to be copied. At 0 only changes are left.
func (w *SnapshotScan) Left() (n int) {
	for db, d := range w.dbs {
		n += d.pending.len() + len(d.busy)
		if d.pos < w.ks.scanEnd() && w.ks.Len(db) > 0 {
			n += max(w.ks.Len(db)-d.met, 1)
		}
	}
	if w.in != nil {
		n++
	}
	return n
}

// Lap returns 0 until the walk has passed all keys. Then it returns a number, which is another one each time that it has had to begin anew.
func (w *SnapshotScan) Lap() uint64 {
	for _, d := range w.dbs {
		if d.pos < w.ks.scanEnd() {
			return 0
		}
	}
	return 1 + w.flushes
}

// Next returns the operations for all changes since the last call, and for the next keys of the walk.
// These have about most bytes, or as many as the changes if that is more: so the walk ends however
// much changes. The operations are valid until the call after the next one.
//
// still tells that the keyspace will not change until the walk has ended: then Next also copies large
// values that have changed too often. more tells whether another call would return more now: the walk
// has not ended, and sagas do not hold all that is left.
func (w *SnapshotScan) Next(most int, still bool) (ops []byte, more bool) {
	if w.held(nil) {
		return nil, false
	}
	for _, d := range w.dbs {
		for still && d.deferred.len() > 0 {
			d.pending.add(d.deferred.pop())
		}
	}
	r := w.changes
	r.settle()
	end := len(r.ops) + min(max(most, len(r.ops)), maxAtOnce)
	more = true
	for i := 0; more && i < maxBatches && len(r.ops) < end; i++ {
		more = w.step(end)
	}
	ops, r.ops = r.ops, w.spare[:0]
	if w.spare = ops; cap(ops) > 4*maxAtOnce {
		w.spare = nil
	}
	return ops, more
}

// Finish copies what is left, as the keyspace does not change during the call, and tells whether the copy is exact
// now. It is not while sagas hold something that the walk has not copied. write gets the operations, which are valid
// during the call. With much left this takes long: see Left and Behind.
func (w *SnapshotScan) Finish(write func(ops []byte)) (exact bool) {
	for {
		ops, more := w.Next(maxAtOnce, true)
		if len(ops) > 0 {
			write(ops)
		} else if !more {
			return w.Left() == 0 && !w.held(nil)
		}
	}
}

// step copies the next piece; false: there is none now.
func (w *SnapshotScan) step(end int) bool {
	if w.in != nil {
		if w.stopped = w.held(&w.in.key); !w.stopped {
			w.goInside(end)
			return true
		}
	}
	for db, d := range w.dbs {
		if w.in == nil && d.pending.len() > 0 {
			var k Key
			w.ks.Key(&k, db, bytes.Clone(d.pending.pop()))
			w.send(&k)
			return true
		}
	}
	for db, d := range w.dbs {
		if d.pos < w.ks.scanEnd() {
			w.read(db, d, end)
			return true
		}
	}
	return false
}

// read moves the frontier over the next keys of a database, and copies them, until there are about end
// bytes of operations. Keys that are large, or do not fit any more, become pending.
func (w *SnapshotScan) read(db int, d *cursor, end int) {
	r := w.changes
	before := len(r.ops)
	w.refs = w.refs[:0]
	d.pos = w.ks.dbs[db].scan(w.ks, d.pos, min(scanBatch, 1+(end-before)/max(w.each, 1)), func(r data.Ref) { w.refs = append(w.refs, r) })
	d.met += len(w.refs)
	for _, at := range w.refs {
		k := Key{Name: w.ks.Arena.Key(at), DB: uint8(db)}
		switch {
		case w.exceeds(insideFrom, at) || len(r.ops) > end+maxAtOnce:
			d.pending.add(k.Name)
		case w.isHeld(d, &k):
		default:
			r.put(&k, at)
			w.sent++
		}
	}
	w.each = (len(r.ops) - before) / max(len(w.refs), 1)
}

// isHeld tells whether a saga holds the key, which is then pending until that ends.
func (w *SnapshotScan) isHeld(d *cursor, k *Key) bool {
	if !w.held(k) {
		return false
	}
	if d.busy == nil {
		d.busy = map[string]struct{}{}
	}
	d.busy[string(k.Name)] = struct{}{}
	return true
}

// send copies a pending key as it is now.
func (w *SnapshotScan) send(k *Key) {
	d := w.dbs[k.DB]
	switch r := w.ks.record(k); {
	case w.isHeld(d, k):
	case r == 0:
		w.changes.head(opDelete, k)
	case !w.exceeds(insideFrom, r):
		w.changes.put(k, r)
		w.sent++
	case w.in == nil:
		w.in = newInside(w.ks, k.clone(), r)
	default:
		d.pending.add(k.Name)
	}
}

// exceeds tells whether the value of record r has more than that many bytes, and the frontier can go
// through it.
func (w *SnapshotScan) exceeds(bytes int, r data.Ref) bool {
	if o := w.ks.Object(r); o != nil {
		return o.MemBytes() > int64(bytes)
	}
	return !w.ks.IsPacked(r) && len(w.ks.Arena.Val(r)) > bytes
}

// postpone makes a key pending if its change is too large to be copied at once, and tells whether it
// did.
func (w *SnapshotScan) postpone(t *touched, r data.Ref) bool {
	if t.to-t.from <= maxAtOnce && !(t.whole && w.exceeds(maxAtOnce, r)) {
		return false
	}
	if w.within(&t.key) {
		w.in = nil
	}
	d, name := w.dbs[t.key.DB], t.key.Name
	if d.many == nil {
		d.many = map[string]int{}
	}
	if d.many[string(name)]++; d.many[string(name)] > maxAgain {
		d.deferred.add(name)
	} else {
		d.pending.add(name)
	}
	return true
}

// passed tells whether the walk has copied the key, so that its changes must follow.
func (w *SnapshotScan) passed(k *Key) bool {
	d := w.dbs[k.DB]
	_, busy := d.busy[string(k.Name)]
	return k.position() < d.pos && !busy && !d.pending.has(k.Name) && !d.deferred.has(k.Name)
}

// within tells whether the frontier is in the key's value.
func (w *SnapshotScan) within(k *Key) bool {
	return w.in != nil && w.in.key.Hash == k.Hash && w.in.key.DB == k.DB && bytes.Equal(w.in.key.Name, k.Name)
}
