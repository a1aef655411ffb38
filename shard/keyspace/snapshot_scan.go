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
	value   *valueCursor // the large value that the frontier is in, nil: none
	// held tells whether a running saga may have changed the key; nil: all keys.
	locked        func(k *Key) bool
	blocked       bool   // the frontier waits in a large value that is held
	sent          int    // keys
	flushes       uint64 // each has made the walk begin anew in a database
	avgKeyBytes   int    // average bytes of the last keys
	spare         []byte // memory for operations
	refs          []data.Ref
	stopObserving func()
}

// frontier is how far a walk is in a database.
type cursor struct {
	pos     uint64 // the walk has passed the keys before it
	visited int    // how many these are
	// pending are keys that the walk has passed but not copied yet. The copy will get their values
	// of that time.
	pending  nameQueue
	deferred nameQueue           // pending once nothing changes any more, see maxAgain
	locked   map[string]struct{} // pending until the saga ends that has held the key when the walk passed it
	retries  map[string]int      // how often a large value was pending
}

const (
	// walkBatch is how many keys or elements the walk reads at a time, and maxBatches how many such
	// batches a call of Next has at most.
	scanBatch  = 128
	maxBatches = 64
	// insideFrom is from how many bytes on the frontier goes through a value.
	largeValueBytes = 64 << 10
	// maxAtOnce is how many bytes of a changed value are copied at once, which takes about 100 µs. A
	// larger value becomes pending.
	maxInlineCopyBytes = 1 << 20
	// maxDue is after how many bytes of changes Done writes their operations.
	maxPendingBytes = 256 << 10
	// maxAgain is how often a large value that has changed as a whole becomes pending. After that it
	// waits until nothing changes any more, as else the walk might never end.
	maxRetries = 4
)

// NewWalk begins a walk over ks. held tells whether a running saga may have changed a key, or, with
// nil, all keys. held itself may be nil if there are no sagas.
func NewSnapshotScan(ks *Keyspace, locked func(k *Key) bool) *SnapshotScan {
	if locked == nil {
		locked = func(*Key) bool { return false }
	}
	w := &SnapshotScan{ks: ks, locked: locked, changes: NewDetachedRecorder(ks)}
	w.changes.locked = locked
	w.changes.postpone = w.postpone
	for db := range w.dbs {
		w.dbs[db] = &cursor{}
	}
	w.stopObserving = ks.Observe(scanObserver{w})
	return w
}

// Close ends the walk.
func (w *SnapshotScan) Close() { w.stopObserving() }

// Done is to be called after each command. It bounds the memory for changes.
func (w *SnapshotScan) CommandDone() {
	if w.changes.estimatePending() > maxPendingBytes {
		w.changes.writePending()
	}
}

// Free is to be called when a saga ends, for each key that it has locked, before another saga can
// change the key. So a key is copied even if there is always a saga that holds it.
func (w *SnapshotScan) KeyUnlocked(k *Key) {
	w.changes.writeKey(k, true)
	d := w.dbs[k.DB]
	if _, isPending := d.locked[string(k.Name)]; isPending {
		delete(d.locked, string(k.Name))
		w.copyKey(k)
	}
	if w.blocked && w.inValue(k) {
		w.blocked = false
		for end := len(w.changes.ops) + largeValueBytes; w.value != nil && len(w.changes.ops) < end; {
			w.scanValue(end)
		}
	}
}

// Behind returns about how many bytes of changes wait for Next.
func (w *SnapshotScan) PendingBytes() int { return len(w.changes.ops) + w.changes.estimatePending() }

// Sent returns how many keys were copied. A large value that is copied again counts again.
func (w *SnapshotScan) Sent() int { return w.sent }

// Left estimates how many keys are still to be copied. At 0 only changes are left.
func (w *SnapshotScan) Remaining() (n int) {
	for db, d := range w.dbs {
		n += d.pending.len() + len(d.locked)
		if d.pos < w.ks.scanEnd() && w.ks.Len(db) > 0 {
			n += max(w.ks.Len(db)-d.visited, 1)
		}
	}
	if w.value != nil {
		n++
	}
	return n
}

// Lap returns 0 until the walk has passed all keys. Then it returns a number, which is another one each time that it has had to begin anew.
func (w *SnapshotScan) Generation() uint64 {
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
func (w *SnapshotScan) Next(targetBytes int, frozen bool) (ops []byte, more bool) {
	if w.locked(nil) {
		return nil, false
	}
	for _, d := range w.dbs {
		for frozen && d.deferred.len() > 0 {
			d.pending.add(d.deferred.pop())
		}
	}
	r := w.changes
	r.writePending()
	end := len(r.ops) + min(max(targetBytes, len(r.ops)), maxInlineCopyBytes)
	more = true
	for i := 0; more && i < maxBatches && len(r.ops) < end; i++ {
		more = w.step(end)
	}
	ops, r.ops = r.ops, w.spare[:0]
	if w.spare = ops; cap(ops) > 4*maxInlineCopyBytes {
		w.spare = nil
	}
	return ops, more
}

// Finish copies what is left, as the keyspace does not change during the call, and tells whether the copy is exact
// now. It is not while sagas hold something that the walk has not copied. write gets the operations, which are valid
// during the call. With much left this takes long: see Left and Behind.
func (w *SnapshotScan) Finish(write func(ops []byte)) (consistent bool) {
	for {
		ops, more := w.Next(maxInlineCopyBytes, true)
		if len(ops) > 0 {
			write(ops)
		} else if !more {
			return w.Remaining() == 0 && !w.locked(nil)
		}
	}
}

// step copies the next piece; false: there is none now.
func (w *SnapshotScan) step(end int) bool {
	if w.value != nil {
		if w.blocked = w.locked(&w.value.key); !w.blocked {
			w.scanValue(end)
			return true
		}
	}
	for db, d := range w.dbs {
		if w.value == nil && d.pending.len() > 0 {
			var k Key
			w.ks.Key(&k, db, bytes.Clone(d.pending.pop()))
			w.copyKey(&k)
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
	d.pos = w.ks.dbs[db].scan(w.ks, d.pos, min(scanBatch, 1+(end-before)/max(w.avgKeyBytes, 1)), func(r data.Ref) { w.refs = append(w.refs, r) })
	d.visited += len(w.refs)
	for _, at := range w.refs {
		k := Key{Name: w.ks.Arena.Key(at), DB: uint8(db)}
		switch {
		case w.exceeds(largeValueBytes, at) || len(r.ops) > end+maxInlineCopyBytes:
			d.pending.add(k.Name)
		case w.deferIfLocked(d, &k):
		default:
			r.put(&k, at)
			w.sent++
		}
	}
	w.avgKeyBytes = (len(r.ops) - before) / max(len(w.refs), 1)
}

// isHeld tells whether a saga holds the key, which is then pending until that ends.
func (w *SnapshotScan) deferIfLocked(d *cursor, k *Key) bool {
	if !w.locked(k) {
		return false
	}
	if d.locked == nil {
		d.locked = map[string]struct{}{}
	}
	d.locked[string(k.Name)] = struct{}{}
	return true
}

// send copies a pending key as it is now.
func (w *SnapshotScan) copyKey(k *Key) {
	d := w.dbs[k.DB]
	switch r := w.ks.lookup(k); {
	case w.deferIfLocked(d, k):
	case r == 0:
		w.changes.appendHeader(opDelete, k)
	case !w.exceeds(largeValueBytes, r):
		w.changes.put(k, r)
		w.sent++
	case w.value == nil:
		w.value = newValueCursor(w.ks, k.clone(), r)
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
func (w *SnapshotScan) postpone(t *keyChanges, r data.Ref) bool {
	if t.to-t.from <= maxInlineCopyBytes && !(t.whole && w.exceeds(maxInlineCopyBytes, r)) {
		return false
	}
	if w.inValue(&t.key) {
		w.value = nil
	}
	d, name := w.dbs[t.key.DB], t.key.Name
	if d.retries == nil {
		d.retries = map[string]int{}
	}
	if d.retries[string(name)]++; d.retries[string(name)] > maxRetries {
		d.deferred.add(name)
	} else {
		d.pending.add(name)
	}
	return true
}

// passed tells whether the walk has copied the key, so that its changes must follow.
func (w *SnapshotScan) copied(k *Key) bool {
	d := w.dbs[k.DB]
	_, locked := d.locked[string(k.Name)]
	return k.position() < d.pos && !locked && !d.pending.has(k.Name) && !d.deferred.has(k.Name)
}

// within tells whether the frontier is in the key's value.
func (w *SnapshotScan) inValue(k *Key) bool {
	return w.value != nil && w.value.key.Hash == k.Hash && w.value.key.DB == k.DB && bytes.Equal(w.value.key.Name, k.Name)
}
