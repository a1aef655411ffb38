package coordinator

import (
	"slices"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Starting a batch later lets more calls share its messages and reduces lock contention, but adds latency. A batch
// therefore waits only while other batches are running, and each running batch delays it by at most
// MaxBatchDelayMillis.

const (
	// maxRunningBatches is how many batches of one kind an event loop runs while the next one collects calls.
	maxRunningBatches = 2
	// While at most lightLoadCalls calls are running, the next batch starts regardless of its size. Under heavier load,
	// it waits until it holds twice as many calls as are running. In a benchmark (MSET of 10 keys, 50 clients, three
	// replicated nodes), this cut CPU usage by 16%.
	lightLoadCalls = 4
	// MaxBatchDelayMillis limits how long a running batch may delay other batches. A batch that runs for longer is
	// waiting for another saga's lock, a slow disk or a distant node. A full batch also starts after this time, except
	// for planWrites under contention; see takeReady.
	MaxBatchDelayMillis = 50
)

// batchQueue holds the batches of one kind.
type batchQueue struct {
	collecting *instance    // the batch that accepts calls, or nil
	full       []*instance  // full batches that have not started, oldest first
	running    []*instance  // running batches that may still delay the start of others
	gated      []gatedBatch // ended batches whose replies wait at the output gate
	lastEnded  int64        // when a batch last ended, in Unix milliseconds
	maxCalls   int          // the size limit of the next batch; 0 means 1
}

// gatedBatch is a batch whose replies wait at the output gate. It counts as running, because its clients cannot send
// their next calls yet, and because its participants keep their locks until the decision reaches the commit position.
type gatedBatch struct {
	position uint64 // the log position that the replies wait for
	started  int64  // in Unix milliseconds
	calls    int
}

// Pending reports whether any batch is waiting for StartReady or Reject.
func (b *Batcher) Pending() bool {
	return slices.ContainsFunc(b.queues[:], func(queue batchQueue) bool { return queue.collecting != nil })
}

// StartReady starts the batches that are ready to run. It must be called at the end of each event loop iteration, and
// at least every MaxBatchDelayMillis while Pending reports true. now is in Unix milliseconds.
func (b *Batcher) StartReady(now int64) {
	for k := range numBatchKinds {
		queue := &b.queues[k]
		for queue.collecting != nil {
			queue.refresh(k, now, b.coords.runtime.Log())
			inst := b.takeReady(k, now)
			if inst == nil {
				break
			}
			b.start(inst, now)
		}
	}
}

// takeReady removes and returns the next batch of kind k, or returns nil if it should not start yet.
func (b *Batcher) takeReady(k batchKind, now int64) (inst *instance) {
	queue := &b.queues[k]
	batches, calls := queue.load()
	switch {
	case len(queue.full) > 0 && k == planWrites && queue.contended() && !overdue(queue.lastEnded, now):
		// Full batches have so many keys that most of them conflict. The retry of a wounded batch wounds every younger
		// one in turn, so starting more of them would cause a cascade of aborts. Wait only while running batches keep
		// finishing. If none has finished recently, they are stuck and must not block the rest.
	case len(queue.full) > 0 &&
		(calls+len(queue.full[0].members) <= maxRunningBatches*maxBatchCalls ||
			overdue(queue.full[0].ownCall.Now, now)):
		inst = queue.full[0]
		queue.full = slices.Delete(queue.full, 0, 1)
	case len(queue.full) > 0, batches >= maxRunningBatches,
		k == repeatedCalls && b.runningRepeats[queue.collecting.hash] >= maxRunningBatches:
	case calls <= lightLoadCalls, len(queue.collecting.members) >= min(2*calls, queue.maxCalls):
		inst, queue.collecting = queue.collecting, nil
	}
	return inst
}

// refresh removes the batches that no longer delay the next one. That includes a batch that is waiting for locks,
// unless its kind is planReads or planWrites. Batches of those kinds have so many keys that they mostly wait for each
// other, so starting more would only add contention.
func (q *batchQueue) refresh(k batchKind, now int64, log *changelog.Log) {
	q.running = slices.DeleteFunc(q.running, func(inst *instance) bool {
		return overdue(inst.ownCall.Now, now) ||
			k != planReads && k != planWrites && inst.coordinator.WaitsForLocks()
	})
	q.gated = slices.DeleteFunc(q.gated, func(g gatedBatch) bool {
		return overdue(g.started, now) || g.position <= log.Committed()
	})
}

// load returns how many batches delay the next one, and how many calls they contain.
func (q *batchQueue) load() (batches, calls int) {
	for _, inst := range q.running {
		calls += len(inst.members)
	}
	for _, g := range q.gated {
		calls += g.calls
	}
	return len(q.running) + len(q.gated), calls
}

// contended reports whether a running batch is in conflict with another saga.
func (q *batchQueue) contended() bool {
	return slices.ContainsFunc(q.running, func(inst *instance) bool { return inst.coordinator.Contended() })
}

// end records that a batch has ended. log may be nil.
func (q *batchQueue) end(inst *instance, now int64, log *changelog.Log) {
	q.lastEnded = now
	i := slices.Index(q.running, inst)
	if i < 0 {
		return
	}
	q.running = slices.Delete(q.running, i, i+1)
	if log != nil && inst.coordinator.UsesTwoPhaseCommit() {
		q.gated = append(q.gated, gatedBatch{position: log.Last(), started: inst.ownCall.Now, calls: len(inst.members)})
	}
}

// overdue reports whether MaxBatchDelayMillis have passed since the given time, or the clock was set back.
func overdue(since, now int64) bool { return now-since >= MaxBatchDelayMillis || now < since }

func (b *Batcher) start(inst *instance, now int64) {
	if inst.queue.running = append(inst.queue.running, inst); inst.queue == &b.queues[repeatedCalls] {
		b.runningRepeats[inst.hash]++
	}
	inst.ownCall.Now = now
	inst.id, inst.driver = b.coords.env.NewID(now), inst.members[0].driver
	b.coords.launch(inst)
}

// Reject replies with an error to all calls that have not started. It is called when the node is no longer allowed to
// serve clients.
func (b *Batcher) Reject(reason reply.Error) {
	for k := range b.queues {
		queue := &b.queues[k]
		if queue.collecting == nil {
			continue
		}
		all := append(queue.full, queue.collecting)
		queue.full, queue.collecting = nil, nil
		for _, inst := range all {
			inst.out.Error(reason)
			for _, m := range inst.members {
				m.driver.Done(m.ticket, inst.out.Buf)
			}
		}
	}
}
