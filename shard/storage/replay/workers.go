package replay

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
)

// workers is a pool of goroutines that apply operations. Each shard is assigned to one worker.
type workers struct {
	list []*worker
	done sync.WaitGroup
	// inline makes the calling goroutine apply operations itself, in batches. It is set only while all workers are
	// idle.
	inline      bool
	inlineBatch []change
	charges     charges
}

// worker applies the operations of its shards in order.
type worker struct {
	charges    *charges
	work       chan []change
	next       []change // the batch that will be sent next
	size       int
	inFlight   atomic.Int32   // batches that are queued in work or being applied
	applied    sync.WaitGroup // counts the same batches, for wait
	err        atomic.Pointer[error]
	prefetcher keyspace.Prefetcher
	hasStaged  atomic.Bool // see Replay.MayCommitSlowly
}

// change is a unit of work for a shard.
type change struct {
	target *Data // the data of the shard or of a move
	time   int64
	ops    []byte
	fn     func() // if not nil, called instead of applying ops
	// toBacklog is set if the primary has appended ops to its backlog, provided that the backlog is on.
	toBacklog bool
}

const (
	// workBytes and workChanges limit the size of a worker's batch. workQueue limits the number of batches queued for a
	// worker.
	workBytes   = 256 << 10
	workChanges = 4096
	workQueue   = 8
)

func (p *workers) start() {
	for range runtime.GOMAXPROCS(0) {
		w := &worker{charges: &p.charges, work: make(chan []change, workQueue)}
		p.list = append(p.list, w)
		p.done.Go(w.run)
	}
}

func (w *worker) run() {
	for changes := range w.work {
		for batch := range slices.Chunk(changes, keyspace.MaxPrefetch) {
			w.applyBatch(batch)
		}
		w.inFlight.Add(-1)
		w.applied.Done()
	}
}

// applyBatch applies at most keyspace.MaxPrefetch changes, prefetching their lookups together.
func (w *worker) applyBatch(changes []change) {
	defer w.containPanic()
	if len(changes) > 1 {
		w.prefetch(changes)
	}
	for i := range changes {
		w.apply(&changes[i])
	}
}

// containPanic turns a panic into a replay error. Every replica applies the same records, so a record that causes a
// panic would otherwise crash all replica nodes, along with the shards that they serve as primaries.
func (w *worker) containPanic() {
	if p := recover(); p != nil {
		w.err.CompareAndSwap(nil, new(fmt.Errorf("panic while applying a log record: %v\n%s", p, debug.Stack())))
	}
}

func (w *worker) prefetch(changes []change) {
	for i := range changes {
		data.PrefetchAll(changes[i].target)
	}
	for i := range changes {
		if c := &changes[i]; c.fn == nil {
			c.target.KS.PrefetchFields()
			data.PrefetchAll(c.target.importer)
		}
	}
	for i := range changes {
		if c := &changes[i]; c.fn == nil {
			data.PrefetchAll(c.target.KS.Txns)
			w.prefetcher.AddFirstOp(c.target.importer, c.ops)
		}
	}
	w.prefetcher.Fetch()
}

func (w *worker) apply(c *change) {
	switch {
	case w.err.Load() != nil:
	case c.fn != nil:
		c.fn()
	default:
		c.target.KS.Advance(c.time)
		c.target.attach(w.charges)
		if b := c.target.KS.Backlog; c.toBacklog && b.On() {
			b.Append(c.ops, nil)
		}
		if err := c.target.Apply(c.ops); err != nil {
			w.err.Store(new(err))
		}
		c.target.charge(w.charges, chargeGranularity)
		if len(c.ops) >= minChunkBytes && !w.hasStaged.Load() && c.target.KS.Txns.StagedBytes() > slowCommitBytes {
			w.hasStaged.Store(true)
		}
	}
}

// of returns the worker that a shard is assigned to.
func (p *workers) of(shard int) *worker { return p.list[shard%len(p.list)] }

// send queues a change for the shard's worker.
func (p *workers) send(shard int, c change) {
	if p.inline {
		if p.inlineBatch = append(p.inlineBatch, c); len(p.inlineBatch) == keyspace.MaxPrefetch {
			p.applyInline()
		}
		return
	}
	w := p.of(shard)
	w.next = append(w.next, c)
	if w.size += len(c.ops); w.size >= workBytes || len(w.next) >= workChanges {
		w.flush()
	}
}

// applyInline applies the changes that were queued in inline mode.
func (p *workers) applyInline() {
	p.list[0].applyBatch(p.inlineBatch)
	clear(p.inlineBatch) // the operations point into the caller's memory
	p.inlineBatch = p.inlineBatch[:0]
}

func (w *worker) flush() {
	if len(w.next) > 0 {
		w.inFlight.Add(1)
		w.applied.Add(1)
		w.work <- w.next
		w.next, w.size = make([]change, 0, len(w.next)), 0
	}
}

// flush sends all partial batches to the workers.
func (p *workers) flush() {
	for _, w := range p.list {
		w.flush()
	}
}

// wait blocks until the worker has applied everything that it was given, or has skipped it after an error.
func (w *worker) wait() {
	w.flush()
	w.applied.Wait()
}

// idle reports whether all operations have been applied.
func (p *workers) idle() bool {
	for _, w := range p.list {
		if len(w.next) > 0 || w.inFlight.Load() > 0 {
			return false
		}
	}
	return true
}

// err returns the first error of any worker.
func (p *workers) err() error {
	for _, w := range p.list {
		if err := w.err.Load(); err != nil {
			return *err
		}
	}
	return nil
}

// close waits until all operations have been applied and the workers have exited.
func (p *workers) close() {
	if p.list == nil {
		return
	}
	for _, w := range p.list {
		w.flush()
		close(w.work)
	}
	p.done.Wait()
}
