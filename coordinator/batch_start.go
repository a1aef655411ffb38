package coordinator

import (
	"slices"

	"github.com/troupedb/troupe/shard/reply"
)

// When a group begins. The later it does, the more calls share its messages, and the fewer groups meet at locks. But
// its clients wait meanwhile. So a group waits only for those under way, and only for GroupPatience.

const (
	// maxRunning is how many groups of a kind a loop has under way while the next one collects.
	maxRunningBatches = 2
	// fewCalls is up to how many calls may be under way for the next group to begin at any size, as under a light load.
	// With more it waits until it has twice as many. (Three nodes with copies, MSET of 10 keys by 50 clients: 0.84 x CPU.)
	lightLoadCalls = 4
	// GroupPatience is for how many milliseconds a group under way holds others back, and a full one is held back. One that
	// takes longer waits for somebody else's lock, a slow disk or a distant node.
	MaxBatchDelayMillis = 50
)

// groups are those of one kind.
type batchQueue struct {
	collecting *instance   // the group that collects calls, nil: there is none
	full       []*instance // groups that take no more calls and have not begun, the oldest first
	running    []*instance // groups under way that may still hold others back
	maxCalls   int         // how many calls the next group may have, 0: one
}

// Waits tells whether a group waits for Begin or Refuse.
func (g *Batcher) Pending() bool {
	return slices.ContainsFunc(g.queues[:], func(queue batchQueue) bool { return queue.collecting != nil })
}

// Begin begins the groups whose time has come. It is to be called at the end of each turn of the loop, with the time in
// Unix milliseconds, and while any Waits at least once in GroupPatience.
func (g *Batcher) StartReady(now int64) {
	for k := range numBatchKinds {
		queue := &g.queues[k]
		for queue.collecting != nil {
			batches, calls := queue.load(k, now)
			var c *instance
			switch {
			case len(queue.full) > 0 && (calls+len(queue.full[0].members) <= maxRunningBatches*maxBatchCalls || queue.full[0].overdue(now)):
				c = queue.full[0]
				queue.full = slices.Delete(queue.full, 0, 1)
			case len(queue.full) > 0, batches >= maxRunningBatches, k == repeatedCalls && g.runningRepeats[queue.collecting.hash] >= maxRunningBatches:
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

// load returns how many groups under way hold others back, and their calls. Groups with plans do so while they wait at
// locks, too: they have so many keys that they mostly wait for each other, and further ones would add to that.
func (q *batchQueue) load(k batchKind, now int64) (batches, calls int) {
	q.running = slices.DeleteFunc(q.running, func(c *instance) bool {
		return c.overdue(now) || k > planWrites && c.coordinator.WaitsForLocks()
	})
	for _, c := range q.running {
		calls += len(c.members)
	}
	return len(q.running), calls
}

// overdue tells whether a group has waited, or run, for GroupPatience, or the clock was set back.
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

// Refuse answers all collected calls with an error, as the node may not serve any more.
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
