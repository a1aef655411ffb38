package replay

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
)

// workers carry out operations, each on some of the shards.
type workers struct {
	list []*worker
	done sync.WaitGroup
	// now makes the caller's goroutine carry out operations, as no worker has any: some at a time.
	inline      bool
	inlineBatch []change
	ledger      ledger
}

// worker carries out operations on some shards, in their order.
type worker struct {
	ledger     *ledger
	work       chan []change
	next       []change // to be sent
	size       int
	inFlight   atomic.Int32 // lists in work, and that which is carried out
	err        atomic.Pointer[error]
	prefetcher keyspace.Prefetcher
}

// change is something to be done on a shard.
type change struct {
	to   *Data // of the shard, or of a move
	time int64
	ops  []byte
	do   func() // if not nil, is called instead
}

const (
	// workBytes and workChanges are how much a worker gets at a time, and workQueue how many times that may wait for it.
	workBytes   = 256 << 10
	workChanges = 4096
	workQueue   = 8
)

func (l *workers) start() {
	for range runtime.GOMAXPROCS(0) {
		w := &worker{ledger: &l.ledger, work: make(chan []change, workQueue)}
		l.list = append(l.list, w)
		l.done.Go(w.run)
	}
}

func (w *worker) run() {
	for changes := range w.work {
		for batch := range slices.Chunk(changes, keyspace.MaxPrefetch) {
			w.applyBatch(batch)
		}
		w.inFlight.Add(-1)
	}
}

// all carries out at most keyspace.MaxPrefetch changes. The memory for their lookups is prefetched together.
func (w *worker) applyBatch(changes []change) {
	defer w.containPanic()
	if len(changes) > 1 {
		w.prefetch(changes)
	}
	for i := range changes {
		w.apply(&changes[i])
	}
}

// containPanic turns a panic into an error of the replay. Every replica applies the same records, so a record that
// triggers a defect would otherwise end all their processes, and with them the shards of which they are the primary.
func (w *worker) containPanic() {
	if p := recover(); p != nil {
		w.err.CompareAndSwap(nil, new(fmt.Errorf("panic while applying a log record: %v\n%s", p, debug.Stack())))
	}
}

func (w *worker) prefetch(changes []change) {
	for i := range changes {
		data.PrefetchAll(changes[i].to)
	}
	for i := range changes {
		if c := &changes[i]; c.do == nil {
			c.to.KS.PrefetchFields()
			data.PrefetchAll(c.to.in)
		}
	}
	for i := range changes {
		if c := &changes[i]; c.do == nil {
			w.prefetcher.AddFirstOp(c.to.in, c.ops)
		}
	}
	w.prefetcher.Fetch()
}

func (w *worker) apply(c *change) {
	switch {
	case w.err.Load() != nil:
	case c.do != nil:
		c.do()
	default:
		c.to.KS.Advance(c.time)
		if err := c.to.Apply(c.ops); err != nil {
			w.err.Store(new(err))
		}
		c.to.charge(w.ledger, chargeGranularity)
	}
}

// send gives a change to the shard's worker.
func (l *workers) send(shard int, c change) {
	if l.inline {
		if l.inlineBatch = append(l.inlineBatch, c); len(l.inlineBatch) == keyspace.MaxPrefetch {
			l.applyInline()
		}
		return
	}
	w := l.list[shard%len(l.list)]
	w.next = append(w.next, c)
	if w.size += len(c.ops); w.size >= workBytes || len(w.next) >= workChanges {
		w.flush()
	}
}

// carryOut carries out what has gathered with now.
func (l *workers) applyInline() {
	l.list[0].applyBatch(l.inlineBatch)
	clear(l.inlineBatch) // operations are the caller's memory
	l.inlineBatch = l.inlineBatch[:0]
}

func (w *worker) flush() {
	if len(w.next) > 0 {
		w.inFlight.Add(1)
		w.work <- w.next
		w.next, w.size = make([]change, 0, len(w.next)), 0
	}
}

// flush sends what is left to be sent.
func (l *workers) flush() {
	for _, w := range l.list {
		w.flush()
	}
}

// wait waits until a function was run that was sent, and returns the workers' errors: after one they run nothing.
func (l *workers) wait(done chan struct{}) error {
	for {
		select {
		case <-done:
			return l.err()
		case <-time.After(errorPollInterval):
			if err := l.err(); err != nil {
				return err
			}
		}
	}
}

// lookForErrors is how often wait looks for errors.
const errorPollInterval = 10 * time.Millisecond

// idle tells whether nothing waits to be carried out.
func (l *workers) idle() bool {
	for _, w := range l.list {
		if len(w.next) > 0 || w.inFlight.Load() > 0 {
			return false
		}
	}
	return true
}

// err returns the first error of any worker.
func (l *workers) err() error {
	for _, w := range l.list {
		if err := w.err.Load(); err != nil {
			return *err
		}
	}
	return nil
}

// close waits until everything is carried out.
func (l *workers) close() {
	if l.list == nil {
		return
	}
	for _, w := range l.list {
		w.flush()
		close(w.work)
	}
	l.done.Wait()
}
