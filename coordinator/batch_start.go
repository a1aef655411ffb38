package coordinator

import (
	"slices"

	"github.com/troupedb/troupe/shard/reply"
)

// The later a batch starts, the more calls share its messages and the fewer batches contend for locks, but the longer
// its clients wait. A batch therefore waits only while other batches are running, and for at most MaxBatchDelayMillis
// for each of them.

const (
	// maxRunningBatches is how many batches of one kind an event loop runs while the next one collects calls.
	maxRunningBatches = 2
	// lightLoadCalls is the number of running calls up to which the next batch starts regardless of its size. Above
	// that, the next batch waits until it holds twice as many calls as are running. This was measured to cut CPU usage
	// by 16% for MSET of 10 keys from 50 clients on three replicated nodes.
	lightLoadCalls = 4
	// MaxBatchDelayMillis is the longest time that a running batch holds others back, and the longest time that a full
	// batch is held back. A batch that takes longer is waiting for another saga's lock, a slow disk or a distant node.
	MaxBatchDelayMillis = 50
)

// batchQueue holds the batches of one kind.
type batchQueue struct {
	collecting *instance   // the batch that accepts calls, or nil
	full       []*instance // full batches that have not started, oldest first
	running    []*instance // running batches that may still hold others back
	maxCalls   int         // the size limit of the next batch; 0 means 1
}

// Pending reports whether any batch is waiting for StartReady or Reject.
func (b *Batcher) Pending() bool {
	return slices.ContainsFunc(b.queues[:], func(queue batchQueue) bool { return queue.collecting != nil })
}

// StartReady starts the batches that need not wait any longer. It must be called at the end of each event loop
// iteration, and at least every MaxBatchDelayMillis while Pending reports true. The time now is in Unix milliseconds.
func (b *Batcher) StartReady(now int64) {
	for k := range numBatchKinds {
		queue := &b.queues[k]
		for queue.collecting != nil {
			batches, calls := queue.load(k, now)
			var inst *instance
			switch {
			case len(queue.full) > 0 &&
				(calls+len(queue.full[0].members) <= maxRunningBatches*maxBatchCalls || queue.full[0].overdue(now)):
				inst = queue.full[0]
				queue.full = slices.Delete(queue.full, 0, 1)
			case len(queue.full) > 0, batches >= maxRunningBatches,
				k == repeatedCalls && b.runningRepeats[queue.collecting.hash] >= maxRunningBatches:
			case calls <= lightLoadCalls, len(queue.collecting.members) >= min(2*calls, queue.maxCalls):
				inst, queue.collecting = queue.collecting, nil
			}
			if inst == nil {
				break
			}
			b.start(inst, now)
		}
	}
}

// load returns the number of running batches that hold others back, and the number of their calls. Batches of plans
// count even while they wait for locks: they have so many keys that they mostly wait for each other, and more batches
// would only add contention.
func (q *batchQueue) load(k batchKind, now int64) (batches, calls int) {
	q.running = slices.DeleteFunc(q.running, func(inst *instance) bool {
		return inst.overdue(now) || k > planWrites && inst.coordinator.WaitsForLocks()
	})
	for _, inst := range q.running {
		calls += len(inst.members)
	}
	return len(q.running), calls
}

// overdue reports whether the batch has been waiting or running for MaxBatchDelayMillis, or the clock was set back.
func (inst *instance) overdue(now int64) bool {
	return now-inst.ownCall.Now >= MaxBatchDelayMillis || now < inst.ownCall.Now
}

func (b *Batcher) start(inst *instance, now int64) {
	if inst.queue.running = append(inst.queue.running, inst); inst.queue == &b.queues[repeatedCalls] {
		b.runningRepeats[inst.hash]++
	}
	inst.ownCall.Now = now
	inst.id, inst.driver = b.coords.env.NewID(now), inst.members[0].driver
	b.coords.launch(inst)
}

// Reject replies with an error to all calls that have not started. It is called when the node may no longer serve.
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
