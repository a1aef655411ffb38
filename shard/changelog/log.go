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

	mu      sync.Mutex
	chunk   []byte // new records are appended to it
	free    []byte // replaces chunk while readers take that
	given   int    // how much of chunk is in waiting
	waiting []piece
	spare   []piece  // memory for waiting
	numbers []number // by shard
	readers []*Reader
	moved   []func() // called when safe grows

	passing sync.Mutex // held while they do
	passed  atomic.Uint64

	sagas sagas
}

// mode is what is read for each record, and seldom changes.
type mode struct {
	asleep    atomic.Bool  // nobody appends to the log
	far       atomic.Bool  // it takes long until a record is safe
	patchFrom atomic.Int32 // see Patch
}

// Wake ends the log's sleep. Shards append to it once they know of that, see engine.WakeLog.
func (m *mode) Wake() { m.asleep.Store(false) }

// Patch allows records from now on to have patches of small collections of so many bytes or more, see keyspace.Recorder.PatchFrom.
func (m *mode) Patch(from int32) { m.patchFrom.Store(from) }

// piece is whole records.
type piece struct {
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
func (l *Log) Begin(position uint64) {
	l.last.Store(position)
	l.committed.Store(position)
	l.passed.Store(position)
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
		l.cut()
		l.chunk, l.given = make([]byte, 0, max(size, chunkBytes)), 0
	}
	from := len(l.chunk)
	b := append(l.chunk, 0, 0, 0, 0, byte(kind))
	for _, head := range heads {
		b = append(b, head...)
	}
	for i := range parts {
		if kind == Changes || kind&^ofOther == Committed {
			l.number(&parts[i])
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
func (l *Log) number(p *Part) {
	for p.Shard >= len(l.numbers) {
		l.numbers = append(l.numbers, number{})
	}
	n := &l.numbers[p.Shard]
	if n.epoch != p.Epoch {
		*n = number{epoch: p.Epoch}
	}
	n.seq++
	p.Seq = n.seq
}

// number is the sequence number of a shard's last part.
type number struct{ epoch, seq uint64 }

// cut adds the records that no reader has taken yet to waiting. The caller holds l.mu.
func (l *Log) cut() {
	if n := len(l.chunk); n > l.given {
		l.waiting = append(l.waiting, piece{l.chunk[l.given:n:n], l.last.Load()})
		l.given = n
	}
}

// Pass gives new records to the readers. Event loops call it before they check which output may leave, and
// at the end of a turn. So records for which nobody waits, such as that of an expired key on an idle node,
// are passed with the next turn. One loop passes the records of all.
func (l *Log) Pass() {
	last := l.last.Load()
	if l.passed.Load() >= last {
		return
	}
	l.passing.Lock()
	defer l.passing.Unlock()
	l.pass(last)
}

// PassSoon is Pass, unless nothing would be safe at once by that, as a reader is far away. It is for those who call Pass at the
// end of their turn in any case: so a far reader gets the records of a whole turn together.
func (l *Log) FlushIfLocal() {
	if !l.far.Load() {
		l.Pass()
	}
}

// Unsent tells whether there are records that a reader which is far away has not got.
func (l *Log) HasUnsent() bool { return l.far.Load() && l.passed.Load() < l.last.Load() }

// At calls f with a position. The readers have got all records up to there, and get no others before f returns. It must
// be quick.
func (l *Log) At(f func(position uint64)) {
	l.passing.Lock()
	defer l.passing.Unlock()
	l.pass(l.last.Load())
	f(l.passed.Load())
}

// pass passes the records up to a position, or more. The caller holds l.passing.
func (l *Log) pass(last uint64) {
	if l.passed.Load() >= last { // another goroutine has passed them
		return
	}
	l.mu.Lock()
	l.cut()
	pieces, readers := l.waiting, l.readers
	last, l.waiting, l.spare = l.last.Load(), l.spare, nil
	chunk := l.chunk
	l.chunk, l.free, l.given = l.free, nil, 0
	l.mu.Unlock()
	for _, p := range pieces {
		for _, r := range readers {
			if p.end > r.from {
				r.take(r, p.records, p.end)
			}
		}
	}
	l.passed.Store(last)
	clear(pieces)
	l.mu.Lock()
	if l.spare = pieces[:0]; cap(chunk) <= chunkBytes {
		l.free = chunk[:0]
	}
	l.mu.Unlock()
}

// Moved calls f once, on any goroutine, as soon as the log is safe up to another position than seen. f must
// not block, nor use the log.
func (l *Log) Moved(seen uint64, f func()) {
	l.mu.Lock()
	if l.committed.Load() == seen {
		l.moved = append(l.moved, f)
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
	take      func(r *Reader, records []byte, end uint64)
	from      uint64
	committed uint64 // guarded by log.mu
	far       bool   // likewise
}

// Read adds a reader. take gets all records that are appended from now on, in their order, and the position
// of the last one. From now on the log is safe only up to r.Safe. One goroutine at a time calls take,
// usually an event loop: take must not block for long, and use nothing of the log but r.Safe. The records are
// valid during the call.
func (l *Log) Read(take func(r *Reader, records []byte, end uint64)) *Reader {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut() // so that no piece has records from before
	last := l.last.Load()
	r := &Reader{log: l, take: take, from: last, committed: last}
	l.readers = append(slices.Clone(l.readers), r)
	return r
}

// ReadOn is Read for functions that At has called: the reader gets all records after the position that these got.
func (l *Log) AddReaderAtBarrier(take func(r *Reader, records []byte, end uint64)) *Reader {
	l.mu.Lock()
	defer l.mu.Unlock()
	passed := l.passed.Load()
	r := &Reader{log: l, take: take, from: passed, committed: passed}
	l.readers = append(slices.Clone(l.readers), r)
	return r
}

// From returns the position from which on the reader gets records.
func (r *Reader) From() uint64 { return r.from }

// Undecided is that of the reader's log.
func (r *Reader) Undecided() uint64 { return r.log.Undecided() }

// Safe reports that the reader has all records safe up to a position. Any goroutine may call it, also take.
func (r *Reader) Commit(position uint64) {
	r.log.settle(func() { r.committed = max(r.committed, position) })
}

// Far says that the reader is another machine, say: nothing is safe before its answer has come.
func (r *Reader) Far(is bool) { r.log.settle(func() { r.far = is }) }

// Close removes the reader, for which no output waits any more. A call of take may still be under way.
func (r *Reader) Close() {
	l := r.log
	l.settle(func() {
		l.readers = slices.DeleteFunc(slices.Clone(l.readers), func(o *Reader) bool { return o == r })
	})
}

// settle changes the readers, and updates up to where the log is safe. That never falls, as a new reader is
// responsible for later records only.
func (l *Log) settle(change func()) {
	l.mu.Lock()
	change()
	committed, far := l.last.Load(), false
	for _, r := range l.readers {
		committed, far = min(committed, r.committed), far || r.far
	}
	if l.far.Load() != far {
		l.far.Store(far)
	}
	var due []func()
	if committed > l.committed.Load() {
		l.committed.Store(committed)
		due, l.moved = l.moved, nil
	}
	l.mu.Unlock()
	for _, f := range due {
		f()
	}
}
