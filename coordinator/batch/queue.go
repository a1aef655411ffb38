package batch

import (
	"slices"
)

// Starting a batch later lets more calls share its messages and reduces lock contention, but adds latency. A batch
// therefore waits only while other batches are running, and each running batch delays it for a limited time.

const (
	// maxRunning is how many batches of one kind an event loop runs while the next one collects calls.
	maxRunning = 2
	// maxRunningCalls is how many calls those batches may have in total.
	maxRunningCalls = maxRunning * MaxCalls
	// A batch of planWrites visits almost every shard, and each visit costs about as much as two keys. From manyShards
	// on, one batch may therefore hold maxRunningCalls. With 128 shards, that cut the CPU time of MSET by a fifth.
	// Running two such batches at a time cost more, because 40% of them were wounded.
	manyShards = 64
	// While at most lightLoadCalls calls are running, the next batch starts regardless of its size. Under heavier load,
	// it waits until it holds twice as many calls as are running. In a benchmark (MSET of 10 keys, 50 clients, three
	// replicated nodes), this cut CPU usage by 16%.
	lightLoadCalls = 4
	// MaxDelayMillis limits how long a running batch may delay other batches. A batch that runs for longer is waiting
	// for another saga's lock, a slow disk or a distant node. A full batch also starts after this time, except for
	// planWrites under contention; see takeReady.
	MaxDelayMillis = 50
	// congestedDelayMillis replaces MaxDelayMillis for planWrites while batches are being wounded, and for this long
	// afterward. Such batches are slow because of each other, so starting more would make all of them slower still.
	// With 256 shards, that feedback was measured to triple the CPU time of MSET.
	congestedDelayMillis = 500
)

// queue holds the batches of one kind.
type queue[C Client] struct {
	kind      kind
	serial    bool          // The queue is that of a group, and runs one batch at a time.
	maxCalls  int           // the size limit of the next batch
	committed func() uint64 // Host.Committed

	collecting *Batch[C]      // the batch that accepts calls; nil only if full is empty
	full       []*Batch[C]    // full batches that have not started, oldest first
	running    []*Batch[C]    // running batches that may still delay the start of others
	gated      []gatedBatch   // ended batches whose replies wait at the output gate
	lastEnded  int64          // when a batch last ended, in Unix milliseconds
	lastWound  int64          // when a running batch was last seen to have been wounded, in Unix milliseconds
	repeats    map[uint64]int // for repeatedCalls, the number of unfinished batches with each argument hash
}

// gatedBatch is a batch whose replies wait at the output gate. It counts as running, because its clients cannot send
// their next calls yet, and because its participants keep their locks until the decision reaches the commit position.
type gatedBatch struct {
	position uint64 // the log position that the replies wait for
	started  int64  // in Unix milliseconds
	calls    int
}

// startReady starts the batches that are ready to run.
func (q *queue[C]) startReady(now int64) {
	for q.collecting != nil {
		b := q.takeReady(now)
		if b == nil {
			return
		}
		q.running = append(q.running, b)
		if q.kind == repeatedCalls {
			if q.repeats == nil {
				q.repeats = map[uint64]int{}
			}
			q.repeats[b.hash]++
		}
		b.call.Now = now
		b.saga.Start()
	}
}

// takeReady removes and returns the next batch, or returns nil if it should not start yet.
func (q *queue[C]) takeReady(now int64) *Batch[C] {
	if q.serial {
		if len(q.running) > 0 {
			return nil
		}
		return q.takeOldest()
	}
	q.refresh(now)
	batches, calls := q.load()
	switch {
	case len(q.full) > 0 && q.kind == planWrites && q.contended() && !overdue(q.lastEnded, now):
		// Full batches have so many keys that most of them conflict. The retry of a wounded batch wounds every younger
		// one in turn, so starting more of them would cause a cascade of aborts. Wait only while running batches keep
		// finishing. If none has finished recently, they are stuck and must not block the rest.
	case len(q.full) > 0 && (calls+len(q.full[0].members) <= maxRunningCalls ||
		overdue(q.full[0].call.Now, now) && !q.congested(now)):
		return q.takeOldest()
	case len(q.full) > 0, batches >= maxRunning, q.repeats[q.collecting.hash] >= maxRunning:
	case calls+len(q.collecting.members) > maxRunningCalls:
	case calls <= lightLoadCalls, len(q.collecting.members) >= min(2*calls, q.maxCalls):
		return q.takeOldest()
	}
	return nil
}

func (q *queue[C]) takeOldest() (b *Batch[C]) {
	if len(q.full) == 0 {
		b, q.collecting = q.collecting, nil
		return b
	}
	b = q.full[0]
	q.full = slices.Delete(q.full, 0, 1)
	return b
}

// takeAll removes and returns the batches that have not started.
func (q *queue[C]) takeAll() (all []*Batch[C]) {
	if q.collecting != nil {
		all = append(q.full, q.collecting)
		q.full, q.collecting = nil, nil
	}
	return all
}

// refresh removes the batches that no longer delay the next one. That includes a batch that is waiting for locks,
// unless its kind is planReads or planWrites. Batches of those kinds have so many keys that they mostly wait for each
// other, so starting more would only add contention.
func (q *queue[C]) refresh(now int64) {
	if q.kind == planWrites && slices.ContainsFunc(q.running, func(b *Batch[C]) bool { return b.saga.Wounds() > 0 }) {
		q.lastWound = now
	}
	delay := int64(MaxDelayMillis)
	if q.congested(now) {
		delay = congestedDelayMillis
	}
	q.running = slices.DeleteFunc(q.running, func(b *Batch[C]) bool {
		return hasPassed(delay, b.call.Now, now) ||
			q.kind != planReads && q.kind != planWrites && b.saga.WaitsForLocks()
	})
	q.gated = slices.DeleteFunc(q.gated, func(g gatedBatch) bool {
		return overdue(g.started, now) || g.position <= q.committed()
	})
}

// load returns how many batches delay the next one, and how many calls they contain.
func (q *queue[C]) load() (batches, calls int) {
	for _, b := range q.running {
		calls += len(b.members)
	}
	for _, g := range q.gated {
		calls += g.calls
	}
	return len(q.running) + len(q.gated), calls
}

// contended reports whether a running batch is in conflict with another saga.
func (q *queue[C]) contended() bool {
	return slices.ContainsFunc(q.running, func(b *Batch[C]) bool { return b.saga.Contended() })
}

// congested reports whether batches have recently been wounded; see congestedDelayMillis.
func (q *queue[C]) congested(now int64) bool {
	return !hasPassed(congestedDelayMillis, q.lastWound, now)
}

// adjustLimit sets the size limit of later batches from the size of a batch's replies. The limit at most doubles,
// because a few small replies say little about the next ones. shards is the number of shards in the cluster.
func (q *queue[C]) adjustLimit(calls, replyBytes, shards int) {
	limit := MaxCalls
	if q.kind == planWrites && shards >= manyShards {
		limit = maxRunningCalls
	}
	q.maxCalls = max(1, min(2*q.maxCalls, limit, maxBytes*calls/max(1, replyBytes)))
}

// end records that a batch has ended. position is as in Ending.
func (q *queue[C]) end(b *Batch[C], now int64, position uint64) {
	q.lastEnded = now
	if q.kind == repeatedCalls {
		if q.repeats[b.hash]--; q.repeats[b.hash] == 0 {
			delete(q.repeats, b.hash)
		}
	}
	if i := slices.Index(q.running, b); i >= 0 {
		q.running = slices.Delete(q.running, i, i+1)
		if position != 0 && !q.serial {
			q.gated = append(q.gated, gatedBatch{position: position, started: b.call.Now, calls: len(b.members)})
		}
	}
}

// overdue reports whether MaxDelayMillis have passed since the given time.
func overdue(since, now int64) bool { return hasPassed(MaxDelayMillis, since, now) }

// hasPassed reports whether an interval has passed since the given time, or the clock was set back.
func hasPassed(interval, since, now int64) bool { return now-since >= interval || now < since }
