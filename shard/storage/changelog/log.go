package changelog

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
)

// chunkBytes is how much memory for records the log allocates at once.
const chunkBytes = 1 << 20

// Log is the log of a node. It may be used by any goroutine.
type Log struct {
	committed atomic.Uint64
	last      atomic.Uint64
	mode
	_ [36]byte // another cache line, so that readers of the above do not wait for those who append

	mu            sync.Mutex
	chunk         []byte // new records are appended to it
	spareChunk    []byte // replaces chunk while readers take that
	queuedBytes   int    // how much of chunk is in waiting
	pending       []batch
	sparePending  []batch    // memory for waiting
	sequences     []sequence // by shard
	readers       []*Reader
	commitWaiters []func() // called when safe grows

	flushMu sync.Mutex // held while they do
	flushed atomic.Uint64

	sagas sagaTable
}

// mode is what is read for each record, and seldom changes.
type mode struct {
	asleep          atomic.Bool  // nobody appends to the log
	hasRemoteReader atomic.Bool  // it takes long until a record is safe
	patchFrom       atomic.Int32 // see Patch
}

// Wake ends the log's sleep. Shards append to it once they know of that, see engine.WakeLog.
func (m *mode) Wake() { m.asleep.Store(false) }

// Patch allows records from now on to have patches of small collections of so many bytes or more, see keyspace.Recorder.PatchFrom.
func (m *mode) EnablePatches(from int32) { m.patchFrom.Store(from) }

// piece is whole records.
type batch struct {
	records []byte
	end     uint64 // position of the last of them
}

// New returns an empty log without readers. Without these all records are safe at once.
func New() *Log { return &Log{} }

// NewAsleep returns a log to which nobody appends until Wake.
func NewAsleep() *Log {
	l := New()
	l.asleep.Store(true)
	return l
}

// Begin makes the log begin at a position. It must have no records and no readers yet.
func (l *Log) StartAt(position uint64) {
	l.last.Store(position)
	l.committed.Store(position)
	l.flushed.Store(position)
}

// Asleep tells whether nobody appends to the log; nil: there is none.
func (l *Log) Asleep() bool { return l == nil || l.asleep.Load() }

// Last returns the position of the last record.
func (l *Log) Last() uint64 { return l.last.Load() }

// Safe returns the position up to which all readers have the log safe.
func (l *Log) Committed() uint64 { return l.committed.Load() }

// append appends a record of changes and returns its position. It numbers the parts, and then clears them.
func (l *Log) append(parts []Part) uint64 {
	at := l.write(Changes, parts)
	clear(parts) // whose operations may be large
	return at
}

// write appends any kind of record. heads are what is between the kind and the parts.
func (l *Log) write(kind Kind, parts []Part, heads ...[]byte) uint64 {
	size := headBytes
	for _, head := range heads {
		size += len(head)
	}
	for i := range parts {
		size += maxPartHead + len(parts[i].Operations)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.readers) == 0 {
		end := l.last.Load() + uint64(size)
		l.last.Store(end)
		l.committed.Store(end)
		return end
	}
	if len(l.chunk)+size > cap(l.chunk) {
		l.queueUnread()
		l.chunk, l.queuedBytes = make([]byte, 0, max(size, chunkBytes)), 0
	}
	from := len(l.chunk)
	b := append(l.chunk, 0, 0, 0, 0, byte(kind))
	for _, head := range heads {
		b = append(b, head...)
	}
	for i := range parts {
		if kind == Changes || kind&^inheritedFlag == Committed {
			l.assignSeq(&parts[i])
		}
		b = parts[i].append(b)
	}
	binary.LittleEndian.PutUint32(b[from:], uint32(len(b)-from-4))
	l.chunk = b
	end := l.last.Load() + uint64(len(b)-from)
	l.last.Store(end)
	return end
}

// number gives a part its sequence number. The caller holds l.mu.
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

// number is the sequence number of a shard's last part.
type sequence struct{ epoch, seq uint64 }

// cut adds the records that no reader has taken yet to waiting. The caller holds l.mu.
func (l *Log) queueUnread() {
	if n := len(l.chunk); n > l.queuedBytes {
		l.pending = append(l.pending, batch{l.chunk[l.queuedBytes:n:n], l.last.Load()})
		l.queuedBytes = n
	}
}

// Pass gives new records to the readers. Event loops call it before they check which output may leave, and
// at the end of a turn. So records for which nobody waits, such as that of an expired key on an idle node,
// are passed with the next turn. One loop passes the records of all.
func (l *Log) Flush() {
	last := l.last.Load()
	if l.flushed.Load() >= last {
		return
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.flushLocked(last)
}

// PassSoon is Pass, unless nothing would be safe at once by that, as a reader is far away. It is for those who call Pass at the
// end of their turn in any case: so a far reader gets the records of a whole turn together.
func (l *Log) FlushIfLocal() {
	if !l.hasRemoteReader.Load() {
		l.Flush()
	}
}

// Unsent tells whether there are records that a reader which is far away has not got.
func (l *Log) HasUnsent() bool { return l.hasRemoteReader.Load() && l.flushed.Load() < l.last.Load() }

// At calls f with a position. The readers have got all records up to there, and get no others before f returns. It must
// be quick.
func (l *Log) Barrier(f func(position uint64)) {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.flushLocked(l.last.Load())
	f(l.flushed.Load())
}

// pass passes the records up to a position, or more. The caller holds l.passing.
func (l *Log) flushLocked(last uint64) {
	if l.flushed.Load() >= last { // another goroutine has passed them
		return
	}
	l.mu.Lock()
	l.queueUnread()
	batches, readers := l.pending, l.readers
	last, l.pending, l.sparePending = l.last.Load(), l.sparePending, nil
	chunk := l.chunk
	l.chunk, l.spareChunk, l.queuedBytes = l.spareChunk, nil, 0
	l.mu.Unlock()
	for _, p := range batches {
		for _, r := range readers {
			if p.end > r.from {
				r.consume(r, p.records, p.end)
			}
		}
	}
	l.flushed.Store(last)
	clear(batches)
	l.mu.Lock()
	if l.sparePending = batches[:0]; cap(chunk) <= chunkBytes {
		l.spareChunk = chunk[:0]
	}
	l.mu.Unlock()
}

// Moved calls f once, on any goroutine, as soon as the log is safe up to another position than seen. f must
// not block, nor use the log.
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

// Reader takes the records of a log and keeps them safe.
type Reader struct {
	log       *Log
	consume   func(r *Reader, records []byte, end uint64)
	from      uint64
	committed uint64 // guarded by log.mu
	remote    bool   // likewise
}

// Read adds a reader. take gets all records that are appended from now on, in their order, and the position
// of the last one. From now on the log is safe only up to r.Safe. One goroutine at a time calls take,
// usually an event loop: take must not block for long, and use nothing of the log but r.Safe. The records are
// valid during the call.
func (l *Log) AddReader(consume func(r *Reader, records []byte, end uint64)) *Reader {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queueUnread() // so that no piece has records from before
	last := l.last.Load()
	r := &Reader{log: l, consume: consume, from: last, committed: last}
	l.readers = append(slices.Clone(l.readers), r)
	return r
}

// ReadOn is Read for functions that At has called: the reader gets all records after the position that these got.
func (l *Log) AddReaderAtBarrier(consume func(r *Reader, records []byte, end uint64)) *Reader {
	l.mu.Lock()
	defer l.mu.Unlock()
	flushed := l.flushed.Load()
	r := &Reader{log: l, consume: consume, from: flushed, committed: flushed}
	l.readers = append(slices.Clone(l.readers), r)
	return r
}

// From returns the position from which on the reader gets records.
func (r *Reader) From() uint64 { return r.from }

// Undecided is that of the reader's log.
func (r *Reader) DecidedUpTo() uint64 { return r.log.DecidedUpTo() }

// Safe reports that the reader has all records safe up to a position. Any goroutine may call it, also take.
func (r *Reader) Commit(position uint64) {
	r.log.updateReaders(func() { r.committed = max(r.committed, position) })
}

// Far says that the reader is another machine, say: nothing is safe before its answer has come.
func (r *Reader) SetRemote(remote bool) { r.log.updateReaders(func() { r.remote = remote }) }

// Close removes the reader, for which no output waits any more. A call of take may still be under way.
func (r *Reader) Close() {
	l := r.log
	l.updateReaders(func() {
		l.readers = slices.DeleteFunc(slices.Clone(l.readers), func(o *Reader) bool { return o == r })
	})
}

// settle changes the readers, and updates up to where the log is safe. That never falls, as a new reader is
// responsible for later records only.
func (l *Log) updateReaders(change func()) {
	l.mu.Lock()
	change()
	committed, remote := l.last.Load(), false
	for _, r := range l.readers {
		committed, remote = min(committed, r.committed), remote || r.remote
	}
	if l.hasRemoteReader.Load() != remote {
		l.hasRemoteReader.Store(remote)
	}
	var due []func()
	if committed > l.committed.Load() {
		l.committed.Store(committed)
		due, l.commitWaiters = l.commitWaiters, nil
	}
	l.mu.Unlock()
	for _, f := range due {
		f()
	}
}
