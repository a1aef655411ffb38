package sim

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	hotQueue = hashTag + "queue"
	// oldWait is the age, with a margin, from which a blocked client must be unaffected by a failure.
	oldWait = 130 * time.Millisecond
	// hangTime is long enough for a node that hangs to be failed over.
	hangTime = 5 * time.Second
)

// blockingPops returns commands that each take one element from hotQueue.
func blockingPops(timeout time.Duration) [][]string {
	seconds := fmt.Sprint(timeout.Seconds())
	return [][]string{
		{"BLPOP", hotQueue, seconds},
		{"BRPOP", hashTag + "empty", hotQueue, seconds},
		{"BLMOVE", hotQueue, hashTag + "taken", "LEFT", "RIGHT", seconds},
		{"BLMPOP", seconds, "1", hotQueue, "LEFT"},
	}
}

// poppedElement returns the element in the reply to one of blockingPops.
func poppedElement(v client.Value) []byte {
	for len(v.Elems) > 0 {
		v = v.Elems[len(v.Elems)-1]
	}
	return v.Text
}

// resetBehindPop resets the connection of a pop that has only just blocked. Whatever the reply is, the pop must not
// take an element that is pushed after it.
var resetBehindPop = onHotKeys(func(c *cluster, l hotLayout) {
	r := c.newLoadRun(hashTag, []*machine{l.owner})
	for _, pop := range blockingPops(300 * time.Millisecond) {
		for _, bothEnds := range []bool{true, false} {
			reply, ok := c.sendAndReset(l.bystanders()[0], l.owner, bothEnds, pop)
			r.admin.do("RPUSH", hotQueue, "element")
			time.Sleep(redialTime)
			if left := r.admin.do("LPOP", hotQueue); ok && left.Nil {
				r.fail("%q returned %s, but took an element that was pushed later", pop, reply.Format())
			}
		}
	}
	r.finish(func() {})
})

// disconnectBehindCommit closes the connection of a pop while the owner's replica is stalled, so that the owner holds
// back its answer to the cancellation. The pop must not take an element that is pushed in the meantime.
var disconnectBehindCommit = onHotKeys(func(c *cluster, l hotLayout) {
	const step = 30 * time.Millisecond // many round trips, but far less than it takes to drop a replica
	bystanders := l.bystanders()
	replica := l.others[slices.IndexFunc(l.others, func(m *machine) bool { return !slices.Contains(bystanders, m) })]
	r := c.newLoadRun(hashTag, []*machine{l.owner})
	for _, pop := range blockingPops(0) {
		var pending sync.WaitGroup
		send := func(m *machine, command ...string) (disconnect func()) {
			conn := c.connect(m)
			pending.Go(func() {
				defer conn.close()
				_, _ = conn.do(command...) // Only the final state of the queue is checked.
			})
			time.Sleep(step)
			return conn.close
		}
		resume := c.pause(replica)
		send(l.owner, "INCR", hashTag+"uncommitted")
		disconnect := send(bystanders[0], pop...)
		disconnect()
		time.Sleep(step)
		send(l.owner, "RPUSH", hotQueue, "element")
		resume()
		pending.Wait()
		time.Sleep(oldWait)
		if r.admin.do("LPOP", hotQueue).Nil {
			r.fail("%q took an element that was pushed after its client had disconnected", pop)
		}
	}
	r.finish(func() {})
})

// block starts each of blockingPops on each of the run's nodes, without a timeout. It returns the command that pushes a
// job for each of them, once the youngest has waited for oldWait.
func (q *jobs) block() (push []string) {
	push = []string{"RPUSH", hotQueue}
	for _, pop := range blockingPops(0) {
		q.run.spawn(len(q.run.via), func(c *loadClient) { q.receive(poppedElement(c.do(pop...))) })
		for range q.run.via {
			push = append(push, q.create().payload)
		}
		time.Sleep(oldWait)
	}
	return push
}

// failOwnerOfWaits crashes or pauses the owner of a queue. The clients that have been blocked on other nodes for
// oldWait must stay blocked, and each must receive an element from the new owner.
var failOwnerOfWaits = onHotKeys(func(c *cluster, l hotLayout) {
	q := &jobs{run: c.newLoadRun(hashTag, l.others)}
	push := q.block()
	if c.random.IntN(3) == 0 {
		defer c.pause(l.owner)()
	} else {
		c.kill(l.owner)
		defer c.restart(l.owner)
	}
	time.Sleep(hangTime)
	c.insist(l.others[0], "LLEN", hotQueue)
	q.run.admin.do(push...)
	q.run.finish(func() { q.check(hotQueue) })
})

// hangNodeOfWaits pauses a node whose clients have been blocked for oldWait. All elements that are pushed in the
// meantime must reach the clients of other nodes, which blocked later.
var hangNodeOfWaits = onHotKeys(func(c *cluster, l hotLayout) {
	hung, q := l.others[0], &jobs{run: c.newLoadRun(hashTag, []*machine{l.owner, l.others[1]})}
	var stranded sync.WaitGroup
	defer stranded.Wait()
	for _, pop := range blockingPops(hangTime) {
		conn := c.connect(hung)
		stranded.Go(func() {
			defer conn.close()
			if v, err := conn.do(pop...); err == nil && !v.Nil {
				q.receive(poppedElement(v))
			}
		})
	}
	time.Sleep(oldWait)
	defer c.pause(hung)()
	q.run.admin.do(q.block()...)
	q.run.finish(func() { q.check(hotQueue) })
})

// amongWaits returns a fault that injects the planned change f while workers wait for jobs, on all nodes but the first
// owner. Waits of all ages are served or time out. No command may fail, and each job must be delivered once.
func amongWaits(f fault) fault {
	return onHotKeys(func(c *cluster, l hotLayout) {
		r := c.newLoadRun(hashTag, l.others)
		q := &jobs{run: r}
		r.repeat(2*len(r.via), func(worker *loadClient) {
			timeout := pick(worker.random, []time.Duration{5, 30, 60, 98, 100, 105, 200, 1000}) * time.Millisecond
			began := time.Now()
			if v := worker.do(pick(worker.random, blockingPops(timeout))...); !v.Nil {
				q.receive(poppedElement(v))
			} else if waited := time.Since(began); waited < timeout {
				r.fail("a timeout of %v expired after %v", timeout, waited)
			}
		})
		r.repeat(len(r.via), func(producer *loadClient) {
			time.Sleep(pick(producer.random, []time.Duration{0, 1, 10, 50, 300}) * time.Millisecond)
			producer.do("RPUSH", hotQueue, q.create().payload)
		})
		time.Sleep(c.between(oldWait, 3*oldWait))
		f(c)
		c.settle()
		r.finish(func() { q.check(hotQueue) })
	})
}
