package keyspace

import (
	"bytes"

	"github.com/troupedb/troupe/shard/data"
)

// SnapshotScan copies a keyspace as a sequence of operations for an Import, while the keyspace keeps serving. The scan
// visits all keys in Scan order, and a cursor marks its progress. A change to a key behind the cursor is sent as an
// additional operation. A key ahead of the cursor is simply copied when the scan reaches it. The copy is therefore
// consistent once the cursor has reached the end and Next has nothing more to return.
//
// The changes of a running saga are sent when the saga ends; see KeyUnlocked. Until then the copy keeps the earlier
// values.
//
// A large value is copied in pieces, so the cursor can also point inside a value; see valueCursor.
type SnapshotScan struct {
	ks      *Keyspace
	changes *Recorder // changes behind the cursor; also buffers the scan's own operations
	start   uint64    // the first position to copy; 0 unless StartAt was called
	dbs     [Databases]*cursor
	value   *valueCursor // position inside the large value being copied, or nil
	// locked reports whether a running saga may have changed the key or, if k is nil, all keys.
	locked        func(k *Key) bool
	blocked       bool   // the cursor is waiting inside a large value that is locked
	sent          int    // number of keys copied
	flushes       uint64 // number of times that a flush restarted the scan of a database
	txnsVersion   uint64 // the version of the transaction tables that was last copied
	stagedWaits   int    // see WaitsForStaged
	avgKeyBytes   int    // average encoded size of the most recent keys
	spare         []byte // reusable buffer for operations
	refs          []data.Ref
	backlog       backlogCopy
	stopObserving func()

	standbyPosition string       // the one that was last copied
	definitions     *Definitions // likewise
}

// cursor is the progress of a scan in one database.
type cursor struct {
	pos     uint64 // the scan has passed all keys before this position
	visited int    // number of keys passed
	// pending holds the keys that the scan has passed but not copied yet. They are copied later, with whatever value
	// they have then.
	pending  nameQueue
	deferred nameQueue           // keys that become pending once the keyspace is frozen; see maxRetries
	locked   map[string]struct{} // keys that were locked when the scan passed them; copied when the saga ends
	retries  map[string]int      // how many times each large value has been made pending
}

const (
	// scanBatch is the number of keys or elements that the scan reads at a time. maxBatches limits the number of
	// batches per call to Next.
	scanBatch  = 128
	maxBatches = 64
	// largeValueBytes is the size above which a value is copied in pieces, with the cursor moving through it.
	largeValueBytes = 64 << 10
	// maxInlineCopyBytes is the size up to which a changed value is copied in a single step, which takes about 100 µs.
	// A larger value is added to cursor.pending instead.
	maxInlineCopyBytes = 1 << 20
	// maxInlineRangeBytes replaces it for changes to a small part of a byte value, such as a chunk of BF.LOADCHUNK,
	// because copying that value again could take minutes.
	maxInlineRangeBytes = 32 << 20
	// maxPendingBytes is the estimated size of recorded changes at which CommandDone encodes them as operations.
	maxPendingBytes = 256 << 10
	// maxRetries is how many times the scan restarts the copy of a large value that has been replaced. After that, the
	// value is deferred until the keyspace is frozen, because otherwise the scan might never finish.
	maxRetries = 4
	// maxStagedWaits is how many times WaitsForStaged returns true, plus once for each stagedBytesPerWait.
	maxStagedWaits     = 3000
	stagedBytesPerWait = 16 << 10
)

// NewSnapshotScan starts a scan of ks. locked reports whether a running saga may have changed a key or, if the key is
// nil, all keys. It may be nil if there are no sagas.
func NewSnapshotScan(ks *Keyspace, locked func(k *Key) bool) *SnapshotScan {
	if locked == nil {
		locked = func(*Key) bool { return false }
	}
	s := &SnapshotScan{ks: ks, locked: locked, changes: NewDetachedRecorder(ks)}
	s.changes.locked = locked
	s.changes.postpone = s.postpone
	if ks.patterns != nil {
		s.changes.KeyPatterns(ks.patterns)
	}
	for db := range s.dbs {
		s.dbs[db] = &cursor{}
	}
	s.stopObserving = ks.Observe(scanObserver{s})
	return s
}

// Close stops the scan. Later calls do nothing.
func (s *SnapshotScan) Close() {
	if !s.Closed() {
		s.stopObserving()
		s.stopObserving = nil
	}
}

// Closed reports whether Close or Keyspace.CloseScans has stopped the scan. It must not be continued then.
func (s *SnapshotScan) Closed() bool { return s.stopObserving == nil }

// CommandDone must be called after each command. It limits the memory used to track changes.
func (s *SnapshotScan) CommandDone() {
	if s.changes.estimatePending() > maxPendingBytes {
		s.changes.writePending()
	}
}

// KeyUnlocked must be called for each of a saga's locked keys when the saga ends, before another saga can change the
// key. This ensures that even a key that is always locked by some saga is eventually copied.
func (s *SnapshotScan) KeyUnlocked(k *Key) {
	s.changes.writeKey(k, true)
	d := s.dbs[k.DB]
	if _, wasSkipped := d.locked[string(k.Name)]; wasSkipped {
		delete(d.locked, string(k.Name))
		s.copyKey(k)
	}
	if s.blocked && s.inValue(k) {
		s.blocked = false
		for end := len(s.changes.ops) + largeValueBytes; s.value != nil && len(s.changes.ops) < end; {
			s.scanValue(end)
		}
	}
}

// PendingBytes returns the approximate size of the changes that Next has not returned yet.
func (s *SnapshotScan) PendingBytes() int {
	return len(s.changes.ops) + s.changes.estimatePending() + s.backlogBehind(backlogCaughtUp)
}

// Sent returns the number of keys copied. A large value is counted again whenever it is recopied.
func (s *SnapshotScan) Sent() int { return s.sent }

// Remaining estimates the number of keys still to be copied, and counts the backlog as one. When it returns 0, only
// changes remain.
func (s *SnapshotScan) Remaining() int {
	return s.remainingKeys() + min(s.backlogBehind(backlogUncopied), 1)
}

func (s *SnapshotScan) remainingKeys() (n int) {
	for db, d := range s.dbs {
		n += d.pending.len() + len(d.locked)
		if d.pos < s.ks.scanEnd() && s.ks.Len(db) > 0 {
			n += max(s.ks.Len(db)-d.visited, 1)
		}
	}
	if s.value != nil {
		n++
	}
	return n
}

// Generation returns 0 until the scan has passed all keys. After that it returns a nonzero number that changes whenever
// a flush has made the scan restart.
func (s *SnapshotScan) Generation() uint64 {
	for _, d := range s.dbs {
		if d.pos < s.ks.scanEnd() {
			return 0
		}
	}
	return 1 + s.flushes
}

// Next returns the operations for all changes since the last call, followed by the operations for the scan's next keys.
// It copies about targetBytes of keys. If the changes were larger than that, it copies as many bytes of keys as of
// changes, so that the scan finishes even under a high write rate. Either amount is capped at maxInlineCopyBytes. Next
// returns nothing while a saga that may have made changes holds the lock on all keys. The returned slice remains valid
// during the following call to Next, but no longer.
//
// frozen means that the keyspace will not change before the scan ends. In that case Next also copies the transaction
// tables, and the large values that were deferred because they changed too often. hasMore reports whether another call
// would make progress now, that is, whether the scan is unfinished and not blocked by sagas.
func (s *SnapshotScan) Next(targetBytes int, frozen bool) (ops []byte, hasMore bool) {
	if s.locked(nil) {
		return nil, false
	}
	for _, d := range s.dbs {
		for frozen && d.deferred.len() > 0 {
			d.pending.add(d.deferred.pop())
		}
	}
	r := s.changes
	r.writePending()
	s.copyStandbyPosition()
	s.copyDefinitions()
	if frozen && s.start == 0 && s.txnsVersion != s.ks.Txns.Version() {
		r.ops, s.txnsVersion = AppendTxnOps(r.ops, s.ks.Txns.AppendSnapshot(nil)), s.ks.Txns.Version()
	}
	end := len(r.ops) + min(max(targetBytes, len(r.ops)), maxInlineCopyBytes)
	hasMore = true
	for i := 0; hasMore && i < maxBatches && len(r.ops) < end; i++ {
		hasMore = s.step(end)
	}
	hasMore = s.copyBacklog(min(targetBytes, maxInlineCopyBytes), frozen) || hasMore
	ops, r.ops = r.ops, s.spare[:0]
	s.spare = ops
	if cap(ops) > 4*maxInlineCopyBytes {
		s.spare = nil
	}
	return ops, hasMore
}

// WaitsForStaged reports whether the caller should sleep for about a millisecond instead of calling Finish, which would
// have to copy many staged changes in one step. They disappear when their transaction ends. After a few seconds, plus a
// minute for each gigabyte, the scan stops waiting for that.
func (s *SnapshotScan) WaitsForStaged() bool {
	staged := s.ks.Txns.StagedBytes()
	if s.stagedWaits >= maxStagedWaits+staged/stagedBytesPerWait || staged <= maxInlineCopyBytes {
		return false
	}
	s.stagedWaits++
	return true
}

// Finish copies everything that remains and reports whether the copy is now consistent. It cannot be consistent while
// sagas have locked keys that the scan has not copied. The keyspace must not change during the call. The operations
// passed to write are valid only until write returns. Finish can take a long time if much data remains; see Remaining
// and PendingBytes.
func (s *SnapshotScan) Finish(write func(ops []byte)) (consistent bool) {
	for {
		ops, hasMore := s.Next(maxInlineCopyBytes, true)
		if len(ops) > 0 {
			write(ops)
		} else if !hasMore {
			return s.remainingKeys() == 0 && !s.locked(nil)
		}
	}
}

// step copies the next piece. It returns false if there is nothing to copy right now.
func (s *SnapshotScan) step(end int) bool {
	if s.value != nil {
		if s.blocked = s.locked(&s.value.key); !s.blocked {
			s.scanValue(end)
			return true
		}
	}
	for db, d := range s.dbs {
		if s.value == nil && d.pending.len() > 0 {
			var k Key
			s.ks.Key(&k, db, bytes.Clone(d.pending.pop()))
			s.copyKey(&k)
			return true
		}
	}
	for db, d := range s.dbs {
		if d.pos < s.ks.scanEnd() {
			s.read(db, d, end)
			return true
		}
	}
	return false
}

// read advances the cursor over the next keys of a database and copies them, until the operation buffer is roughly end
// bytes long. Keys that are large or no longer fit are added to d.pending.
func (s *SnapshotScan) read(db int, d *cursor, end int) {
	r := s.changes
	before := len(r.ops)
	s.refs = s.refs[:0]
	d.pos = s.ks.dbs[db].scan(s.ks, d.pos, min(scanBatch, 1+(end-before)/max(s.avgKeyBytes, 1)), func(r data.Ref) {
		s.refs = append(s.refs, r)
	})
	d.visited += len(s.refs)
	for _, ref := range s.refs {
		k := Key{Name: s.ks.Arena.Key(ref), DB: uint8(db)}
		switch {
		case s.exceeds(largeValueBytes, ref) || len(r.ops) > end+maxInlineCopyBytes:
			d.pending.add(k.Name)
		case s.deferIfLocked(d, &k):
		default:
			r.put(&k, ref)
			s.sent++
		}
	}
	s.avgKeyBytes = (len(r.ops) - before) / max(len(s.refs), 1)
}

// deferIfLocked reports whether a saga has locked the key. If so, it postpones copying the key until that saga ends.
func (s *SnapshotScan) deferIfLocked(d *cursor, k *Key) bool {
	if !s.locked(k) {
		return false
	}
	if d.locked == nil {
		d.locked = map[string]struct{}{}
	}
	d.locked[string(k.Name)] = struct{}{}
	return true
}

// copyKey copies the current value of a pending key.
func (s *SnapshotScan) copyKey(k *Key) {
	d := s.dbs[k.DB]
	switch r := s.ks.lookup(k); {
	case s.deferIfLocked(d, k):
	case r == 0:
		s.changes.appendHeader(opDelete, k)
	case !s.exceeds(largeValueBytes, r):
		s.changes.put(k, r)
		s.sent++
	case s.value == nil:
		s.value = newValueCursor(s.ks, k.clone(), r)
	default:
		d.pending.add(k.Name)
	}
}

// exceeds reports whether the value of record r is larger than the given size and can be copied in pieces.
func (s *SnapshotScan) exceeds(size int, r data.Ref) bool {
	if o := s.ks.Object(r); o != nil {
		return o.MemBytes() > int64(size)
	}
	return !s.ks.IsPacked(r) && len(s.ks.Arena.Val(r)) > size
}

// postpone makes a key pending if its change is too large to copy in one go, and reports whether it did.
func (s *SnapshotScan) postpone(t *keyChanges, r data.Ref) bool {
	limit, isWhole := maxInlineCopyBytes, t.fullValue
	if s.ks.IsByteValue(r) {
		limit = max(limit, min(len(s.ks.Arena.Val(r))/4, maxInlineRangeBytes))
		isWhole = isWhole && !t.isZeroed()
	}
	if t.ranges.bytes() <= limit && !(isWhole && s.exceeds(maxInlineCopyBytes, r)) {
		return false
	}
	if s.inValue(&t.key) {
		s.value = nil
	}
	d, name := s.dbs[t.key.DB], t.key.Name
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

// copied reports whether the scan has copied the key or is inside its value, in which case changes to it must be
// recorded.
func (s *SnapshotScan) copied(k *Key) bool {
	d := s.dbs[k.DB]
	_, locked := d.locked[string(k.Name)]
	at := k.position()
	return s.start <= at && at < d.pos && !locked && !d.pending.has(k.Name) && !d.deferred.has(k.Name)
}

// inValue reports whether the cursor is inside the key's value.
func (s *SnapshotScan) inValue(k *Key) bool {
	return s.value != nil && s.value.key.Hash == k.Hash && s.value.key.DB == k.DB &&
		bytes.Equal(s.value.key.Name, k.Name)
}
