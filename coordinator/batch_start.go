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
func (g *Batcher) Pending() bool {
	return slices.ContainsFunc(g.queues[:], func(queue batchQueue) bool { return queue.collecting != nil })
}

// StartReady starts the batches that need not wait any longer. It must be called at the end of each event loop
// iteration, and at least every MaxBatchDelayMillis while Pending reports true. The time now is in Unix milliseconds.
func (g *Batcher) StartReady(now int64) {
	for k := range numBatchKinds {
		queue := &g.queues[k]
		for queue.collecting != nil {
			batches, calls := queue.load(k, now)
			var c *instance
			switch {
			case len(queue.full) > 0 &&
				(calls+len(queue.full[0].members) <= maxRunningBatches*maxBatchCalls || queue.full[0].overdue(now)):
				c = queue.full[0]
				queue.full = slices.Delete(queue.full, 0, 1)
			case len(queue.full) > 0, batches >= maxRunningBatches,
				k == repeatedCalls && g.runningRepeats[queue.collecting.hash] >= maxRunningBatches:
			case calls <= lightLoadCalls, len(queue.collecting.members) >= min(2*calls, queue.maxCalls):
				c, queue.collecting = queue.collecting, nil
			}
			if c == nil {
				break
			}
			g.start(c, now)
		}
	}
}

// load returns the number of running batches that hold others back, and the number of their calls. Batches of plans
// count even while they wait for locks: they have so many keys that they mostly wait for each other, and more batches
// would only add contention.
func (q *batchQueue) load(k batchKind, now int64) (batches, calls int) {
	q.running = slices.DeleteFunc(q.running, func(c *instance) bool {
		return c.overdue(now) || k > planWrites && c.coordinator.WaitsForLocks()
	})
	for _, c := range q.running {
		calls += len(c.members)
	}
	return len(q.running), calls
}

// overdue reports whether the batch has been waiting or running for MaxBatchDelayMillis, or the clock was set back.
func (c *instance) overdue(now int64) bool {
	return now-c.ownCall.Now >= MaxBatchDelayMillis || now < c.ownCall.Now
}

func (g *Batcher) start(c *instance, now int64) {
	if c.queue.running = append(c.queue.running, c); c.queue == &g.queues[repeatedCalls] {
		g.runningRepeats[c.hash]++
	}
	c.ownCall.Now = now
	c.id, c.driver = g.n.env.NewID(now), c.members[0].driver
	g.n.launch(c)
}

// Reject replies with an error to all calls that have not started. It is called when the node may no longer serve.
func (g *Batcher) Reject(reason reply.Error) {
	for k := range g.queues {
		queue := &g.queues[k]
		if queue.collecting == nil {
			continue
		}
		all := append(queue.full, queue.collecting)
		queue.full, queue.collecting = nil, nil
		for _, c := range all {
			c.out.Error(reason)
			for _, m := range c.members {
				m.driver.Done(m.ticket, c.out.Buf)
			}
		}
	}
}
