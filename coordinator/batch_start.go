package coordinator

import (
	"slices"

	"github.com/troupedb/troupe/shard/reply"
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
	// MaxBatchDelayMillis limits both how long a running batch may delay other batches and how long a full batch waits
	// to start. A batch that runs for longer is waiting for another saga's lock, a slow disk or a distant node.
	MaxBatchDelayMillis = 50
)

// batchQueue holds the batches of one kind.
type batchQueue struct {
	collecting *instance   // the batch that accepts calls, or nil
	full       []*instance // full batches that have not started, oldest first
	running    []*instance // running batches that may still delay the start of others
	maxCalls   int         // the size limit of the next batch; 0 means 1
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

// load returns how many running batches still delay the next one, and how many calls they contain. A batch that is
// waiting for locks is not counted, unless its kind is planReads or planWrites. Batches of those kinds have so many
// keys that they mostly wait for each other, so starting more would only add contention.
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
