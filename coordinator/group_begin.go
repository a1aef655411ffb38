package coordinator

import (
	"slices"

	"github.com/troupedb/troupe/shard/reply"
)

// When a group begins. The later it does, the more calls share its messages, and the fewer groups meet at locks. But
// its clients wait meanwhile. So a group waits only for those under way, and only for GroupPatience.

const (
	// maxRunning is how many groups of a kind a loop has under way while the next one collects.
	maxRunning = 2
	// fewCalls is up to how many calls may be under way for the next group to begin at any size, as under a light load.
	// With more it waits until it has twice as many. (Three nodes with copies, MSET of 10 keys by 50 clients: 0.84 x CPU.)
	fewCalls = 4
	// GroupPatience is for how many milliseconds a group under way holds others back, and a full one is held back. One that
	// takes longer waits for somebody else's lock, a slow disk or a distant node.
	MaxBatchDelayMillis = 50
)

// groups are those of one kind.
type batchQueue struct {
	next    *instance   // the group that collects calls, nil: there is none
	full    []*instance // groups that take no more calls and have not begun, the oldest first
	running []*instance // groups under way that may still hold others back
	most    int         // how many calls the next group may have, 0: one
}

// Waits tells whether a group waits for Begin or Refuse.
func (g *Batcher) Waits() bool {
	return slices.ContainsFunc(g.kinds[:], func(of batchQueue) bool { return of.next != nil })
}

// Begin begins the groups whose time has come. It is to be called at the end of each turn of the loop, with the time in
// Unix milliseconds, and while any Waits at least once in GroupPatience.
func (g *Batcher) Begin(now int64) {
	for k := range kinds {
		of := &g.kinds[k]
		for of.next != nil {
			batches, calls := of.load(k, now)
			var c *instance
			switch {
			case len(of.full) > 0 && (calls+len(of.full[0].members) <= maxRunning*maxBatchCalls || of.full[0].overdue(now)):
				c = of.full[0]
				of.full = slices.Delete(of.full, 0, 1)
			case len(of.full) > 0, batches >= maxRunning, k == repeats && g.queued[of.next.hash] >= maxRunning:
			case calls <= fewCalls, len(of.next.members) >= min(2*calls, of.most):
				c, of.next = of.next, nil
			}
			if c == nil {
				break
			}
			g.begin(c, now)
		}
	}
}

// load returns how many groups under way hold others back, and their calls. Groups with plans do so while they wait at
// locks, too: they have so many keys that they mostly wait for each other, and further ones would add to that.
func (of *batchQueue) load(k kind, now int64) (batches, calls int) {
	of.running = slices.DeleteFunc(of.running, func(c *instance) bool {
		return c.overdue(now) || k > writes && c.coordinator.Stuck()
	})
	for _, c := range of.running {
		calls += len(c.members)
	}
	return len(of.running), calls
}

// overdue tells whether a group has waited, or run, for GroupPatience, or the clock was set back.
func (c *instance) overdue(now int64) bool {
	return now-c.own.Now >= MaxBatchDelayMillis || now < c.own.Now
}

func (g *Batcher) begin(c *instance, now int64) {
	if c.of.running = append(c.of.running, c); c.of == &g.kinds[repeats] {
		g.queued[c.hash]++
	}
	c.own.Now = now
	c.id, c.driver = g.n.env.NewID(now), c.members[0].driver
	g.n.launch(c)
}

// Refuse answers all collected calls with an error, as the node may not serve any more.
func (g *Batcher) Refuse(why reply.Error) {
	for k := range g.kinds {
		of := &g.kinds[k]
		if of.next == nil {
			continue
		}
		all := append(of.full, of.next)
		of.full, of.next = nil, nil
		for _, c := range all {
			c.out.Error(why)
			for _, m := range c.members {
				m.driver.Done(m.ticket, c.out.Buf)
			}
		}
	}
}
