package changelog

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/shard/data/bulk"
)

const (
	// chunkBytes is the minimum size of the buffers in which the log collects records.
	chunkBytes = 1 << 20
	// maxSpareChunkBytes is the capacity of the largest chunk that the log keeps for itself after a flush.
	maxSpareChunkBytes = chunkBytes + chunkBytes/4
)

// Log is a node's log. It is safe for concurrent use.
//
// The commit position never decreases and never exceeds the position of the last record.
type Log struct {
	// The positions are written under mu, and can be read without it.
	committed atomic.Uint64
	last      atomic.Uint64
	due       atomic.Uint64 // the position up to which FlushDue flushes; it is raised without mu

	// These settings are read for every record and rarely change.
	disabled        atomic.Bool  // shards do not append to the log
	hasRemoteReader atomic.Bool  // committing a record needs a round trip; see Reader.SetRemote
	minPatchBytes   atomic.Int32 // see EnablePatches

	leaseUntil atomic.Int64 // the end of the read lease on leaseClock, or 0
	leaseClock atomic.Pointer[clock.Clock]

	// heldFrom is the lowest position that a Hold holds, or 0. It completes the cache line, so that loads of the
	// fields above do not contend with appends.
	heldFrom atomic.Uint64

	// mu guards the fields in this group, which buffer records until they are flushed.
	mu            sync.Mutex
	chunk         []byte     // buffer to which new records are appended
	spareChunk    []byte     // replaces chunk while the readers consume it
	fullChunks    [][]byte   // earlier chunks that pending refers to; recycled after the next flush
	queuedBytes   int        // length of the prefix of chunk that is already in pending
	pending       []batch    // records that no reader has seen yet
	sparePending  []batch    // reusable memory for pending
	sequences     []sequence // indexed by shard
	readers       []*Reader  // copy-on-write, so that a flush can use it without mu
	commitWaiters []func()   // called once when the commit position advances
	holds         []*Hold

	// flushMu is held while readers consume records, and is acquired before mu.
	flushMu syncutil.LongMutex
	flushed atomic.Uint64 // the position up to which records have been flushed to the readers
	relay   atomic.Int32  // whether the holder of flushMu flushes for other event loops too; see flushOrRelay

	sagas sagaTable
}

// Enable activates a log that was created by NewDisabled. Each shard starts appending to it once
// engine.Engine.EnableLog has been called.
func (l *Log) Enable() { l.disabled.Store(false) }

// EnablePatches allows future records to encode changes to small collections of at least minSize bytes as patches. See
// keyspace.Recorder.MinPatchBytes.
func (l *Log) EnablePatches(minSize int32) { l.minPatchBytes.Store(minSize) }

// batch is a run of complete records.
type batch struct {
	records []byte
	end     uint64 // position of the last record
}

// New returns an empty log. Until it has a reader, every record is committed immediately.
func New() *Log { return &Log{} }

// NewDisabled returns a log to which no shard appends until Enable is called.
func NewDisabled() *Log {
	l := New()
	l.disabled.Store(true)
	return l
}

// StartAt sets the position at which the log starts. The log must not have any records or readers yet.
func (l *Log) StartAt(position uint64) {
	l.last.Store(position)
	l.committed.Store(position)
	l.flushed.Store(position)
}

// Disabled reports whether the log is disabled, in which case shards do not append to it. A nil log is always disabled.
func (l *Log) Disabled() bool { return l == nil || l.disabled.Load() }

// Last returns the position of the last record.
func (l *Log) Last() uint64 { return l.last.Load() }

// Committed returns the commit position: the highest position that every reader has acknowledged.
func (l *Log) Committed() uint64 { return l.committed.Load() }

// setCommitted advances the commit position, which never decreases (write-path.md, invariant 3). The caller must hold
// l.mu.
func (l *Log) setCommitted(position uint64) {
	if invariants.Enabled && (position < l.committed.Load() || position > l.last.Load()) {
		panic(fmt.Sprintf("changelog: commit position moves from %d to %d in a log that ends at %d",
			l.committed.Load(), position, l.last.Load()))
	}
	l.committed.Store(position)
}

// append appends a Changes record and returns its position. It assigns sequence numbers to the parts and then clears
// them.
func (l *Log) append(parts []Part) uint64 {
	position := l.write(Changes, parts)
	clear(parts) // do not retain the operations, which may be large
	return position
}

// write appends a record of any kind, which is due at once, and returns its position.
func (l *Log) write(kind Kind, parts []Part) uint64 {
	position := l.writeDeferred(kind, parts)
	l.Expedite(position)
	return position
}

// writeDeferred is like write, except that the record is not due; see FlushDue.
func (l *Log) writeDeferred(kind Kind, parts []Part) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writeLocked(kind, parts)
}

// writeLocked implements writeDeferred. The caller must hold l.mu.
func (l *Log) writeLocked(kind Kind, parts []Part) uint64 {
	size := recordHeaderSize
	for i := range parts {
		p := &parts[i]
		size += maxPartHeaderSize + len(p.Operations) + len(p.tail)
		if kind == Changes && p.backlog != nil && p.backlog.On() {
			p.backlog.Append(p.Operations, p.tail)
		}
	}
	// Without readers, the record is never encoded. The position advances by an upper bound on the record's size.
	if len(l.readers) == 0 {
		end := l.last.Load() + uint64(size)
		l.last.Store(end)
		l.setCommitted(end)
		return end
	}
	if len(l.chunk)+size > cap(l.chunk) {
		l.queueUnread()
		l.fullChunks = append(l.fullChunks, l.chunk)
		l.chunk, l.queuedBytes = bulk.Get(max(size, chunkBytes)), 0
	}
	start := len(l.chunk)
	b := append(l.chunk, 0, 0, 0, 0, byte(kind))
	for i := range parts {
		if kind == Changes {
			l.assignSeq(&parts[i])
		}
		b = parts[i].append(b)
	}
	binary.LittleEndian.PutUint32(b[start:], uint32(len(b)-start-4))
	l.chunk = b
	end := l.last.Load() + uint64(len(b)-start)
	l.last.Store(end)
	return end
}

// assignSeq gives p the next sequence number of its shard. The caller must hold l.mu.
func (l *Log) assignSeq(p *Part) {
	for p.Shard >= len(l.sequences) {
		l.sequences = append(l.sequences, sequence{})
	}
	n := &l.sequences[p.Shard]
	if n.epoch != p.Epoch {
		*n = sequence{epoch: p.Epoch}
	}
	n.seq++
	p.Seq = n.seq
}

// sequence is the epoch and sequence number of the most recently logged Part of a shard.
type sequence struct{ epoch, seq uint64 }

// queueUnread moves the records that no reader has seen yet to l.pending. The caller must hold l.mu.
func (l *Log) queueUnread() {
	if n := len(l.chunk); n > l.queuedBytes {
		l.pending = append(l.pending, batch{l.chunk[l.queuedBytes:n:n], l.last.Load()})
		l.queuedBytes = n
	}
}

// Flush delivers all new records to the readers, whichever goroutine has appended them, and returns when they have
// received them. The node calls it on every tick.
func (l *Log) Flush() {
	last := l.last.Load()
	if l.flushed.Load() >= last {
		return
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.flushLocked(last)
}

// The values of Log.relay.
const (
	relayClosed    int32 = iota // nobody has offered to flush again
	relayOffered                // an event loop is flushing, and flushes once more on request
	relayRequested              // it has been asked to
)

// flushOrRelay is Flush for an event loop, which has other clients to serve while it waits for the commit. If another
// loop is flushing, flushOrRelay leaves the records to that loop instead of sleeping until it has finished. A loop
// flushes only once for others, because its own clients would otherwise starve under load.
func (l *Log) flushOrRelay() {
	last := l.last.Load()
	if l.flushed.Load() >= last ||
		l.relay.CompareAndSwap(relayOffered, relayRequested) || l.relay.Load() == relayRequested {
		return
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.relay.Store(relayOffered)
	defer func() {
		if l.relay.Swap(relayClosed) == relayRequested {
			l.flushLocked(l.last.Load())
		}
	}()
	l.flushLocked(last)
}

// FlushUnlessRemoteReader flushes all new records, unless the log has a remote reader. Such a reader cannot commit
// them at once, so it is better to send it the records of a whole iteration in one batch.
// The caller must still call FlushDue at the end of its event loop iteration. Both methods may return before the
// readers have received the records, because another event loop may deliver them.
func (l *Log) FlushUnlessRemoteReader() {
	if !l.hasRemoteReader.Load() {
		l.flushOrRelay()
	}
}

// FlushDue flushes all new records if any of them is due. Event loops call it at the end of each iteration. Most
// records are due as soon as they are appended. The others are deferred (see Shard.LogTableChanges): they share a flush
// with the next record that is due, which saves a round trip to the replicas.
func (l *Log) FlushDue() {
	if l.hasDue() {
		l.flushOrRelay()
	}
}

func (l *Log) hasDue() bool { return l.flushed.Load() < l.due.Load() }

// Expedite makes the records up to position due. Code that waits for a position without calling Flush must call it.
func (l *Log) Expedite(position uint64) {
	for due := l.due.Load(); due < position && !l.due.CompareAndSwap(due, position); {
		due = l.due.Load()
	}
}

// HasUnsent reports whether the log has a remote reader and records that are due but have not been flushed.
func (l *Log) HasUnsent() bool { return l.hasRemoteReader.Load() && l.hasDue() }

// Barrier flushes the log and calls f with the flushed position. When f runs, the readers have received all records up
// to that position. They receive no further records until f returns, so f must be quick.
func (l *Log) Barrier(f func(position uint64)) {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.flushLocked(l.last.Load())
	f(l.flushed.Load())
}

// flushLocked delivers at least the records up to the position last. The caller must hold l.flushMu.
func (l *Log) flushLocked(last uint64) {
	if l.flushed.Load() >= last { // another goroutine has already flushed them
		return
	}
	l.mu.Lock()
	l.queueUnread()
	batches, readers := l.pending, l.readers
	last, l.pending, l.sparePending = l.last.Load(), l.sparePending, nil
	chunk, fullChunks := l.chunk, l.fullChunks
	l.chunk, l.spareChunk, l.fullChunks, l.queuedBytes = l.spareChunk, nil, nil, 0
	l.mu.Unlock()
	for _, b := range batches {
		for _, r := range readers {
			if b.end > r.from {
				r.consume(r, b.records, b.end)
			}
		}
	}
	l.flushed.Store(last)
	clear(batches)
	for _, full := range fullChunks {
		bulk.Put(full)
	}
	if cap(chunk) > maxSpareChunkBytes {
		bulk.Put(chunk)
		chunk = nil
	}
	l.mu.Lock()
	l.sparePending, l.spareChunk = batches[:0], chunk[:0]
	l.mu.Unlock()
}

// NotifyOnCommit calls f once, on an arbitrary goroutine, as soon as the commit position differs from seen. f must not
// block or use the log.
func (l *Log) NotifyOnCommit(seen uint64, f func()) {
	l.mu.Lock()
	if l.committed.Load() == seen {
		l.commitWaiters = append(l.commitWaiters, f)
		f = nil
	}
	l.mu.Unlock()
	if f != nil {
		f()
	}
}

// Reader consumes the records of a log and reports when it has stored them.
type Reader struct {
	log        *Log
	consume    func(r *Reader, records []byte, end uint64)
	from       uint64
	committed  uint64        // guarded by log.mu
	remote     bool          // guarded by log.mu
	leaseUntil time.Duration // guarded by log.mu
}

// AddReader adds a reader for all records that are appended from now on. consume receives them in order, in batches,
// together with each batch's end position. From now on, the log's commit position cannot pass the last position given
// to the reader's Commit method.
//
// consume is called by one goroutine at a time, usually an event loop. It must not block for long, and must not use the
// log other than through r.Commit. The records are valid only during the call.
func (l *Log) AddReader(consume func(r *Reader, records []byte, end uint64)) *Reader {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addReaderLocked(consume)
}

// addReaderLocked implements AddReader. The caller must hold l.mu.
func (l *Log) addReaderLocked(consume func(r *Reader, records []byte, end uint64)) *Reader {
	l.queueUnread() // so that no batch mixes earlier records with the new reader's
	last := l.last.Load()
	r := &Reader{log: l, consume: consume, from: last, committed: last}
	l.readers = append(slices.Clone(l.readers), r)
	return r
}

// AddReaderAtBarrier adds a reader that receives all records after a barrier's position. It must be called from a
// function passed to Barrier. See AddReader for the rules that apply to consume.
func (l *Log) AddReaderAtBarrier(consume func(r *Reader, records []byte, end uint64)) *Reader {
	l.mu.Lock()
	defer l.mu.Unlock()
	flushed := l.flushed.Load()
	r := &Reader{log: l, consume: consume, from: flushed, committed: flushed}
	l.readers = append(slices.Clone(l.readers), r)
	return r
}

// From returns the position after which the reader receives records.
func (r *Reader) From() uint64 { return r.from }

// Commit reports that the reader has stored all records up to position. It may be called from any goroutine, including
// from the reader's consume function.
func (r *Reader) Commit(position uint64) {
	r.log.updateReaders(func() { r.committed = max(r.committed, position) })
}

// SetRemote sets whether the reader is remote. A remote reader, such as a replica on another machine, cannot commit a
// record until a response arrives. It must also grant read leases; see GrantLease.
func (r *Reader) SetRemote(remote bool) { r.log.updateReaders(func() { r.remote = remote }) }

// Close removes the reader, so that output no longer waits for it. A call of its consume function may still be in
// progress.
func (r *Reader) Close() {
	l := r.log
	l.updateReaders(func() {
		l.readers = slices.DeleteFunc(slices.Clone(l.readers), func(o *Reader) bool { return o == r })
	})
}

// updateReaders runs change under l.mu and recomputes the commit position. The commit position never decreases, because
// a new reader is only responsible for later records.
func (l *Log) updateReaders(change func()) {
	l.mu.Lock()
	change()
	l.updateLease()
	committed, remote := l.last.Load(), false
	for _, r := range l.readers {
		committed, remote = min(committed, r.committed), remote || r.remote
	}
	if l.hasRemoteReader.Load() != remote {
		l.hasRemoteReader.Store(remote)
	}
	var waiters []func()
	if committed > l.committed.Load() {
		l.setCommitted(committed)
		waiters, l.commitWaiters = l.commitWaiters, nil
	}
	l.mu.Unlock()
	for _, f := range waiters {
		f()
	}
}
