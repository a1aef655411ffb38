package sim

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
)

// subscribersPerNode lets each event loop of a node have a subscriber.
const subscribersPerNode = 4

func publishFromScript(r *loadRun) func() {
	sha := r.loadScript("local n = redis.call('INCR', KEYS[1]) redis.call('PUBLISH', 'updates', ARGV[1]) return n")
	return r.publishInOrder(func(c *loadClient, message string) int {
		return integer(c.evalSHA(sha, []string{r.counter()}, message))
	})
}

func publishFromMulti(r *loadRun) func() {
	return r.publishInOrder(func(c *loadClient, message string) int {
		if v := c.multi([]string{"INCR", r.counter()}, []string{"PUBLISH", "updates", message}); len(v.Elems) > 0 {
			return integer(v.Elems[0])
		}
		return 0
	})
}

// publishInOrder starts clients that call publish, which must atomically publish a message on the channel "updates" and
// increment the counter, and return the new value. Subscribers on every node must receive the messages in that order.
func (r *loadRun) publishInOrder(publish func(c *loadClient, message string) int) (check func()) {
	subscribers := make([]*loadClient, subscribersPerNode*len(r.via))
	for i := range subscribers {
		subscribers[i] = r.connect(i)
		subscribers[i].do("SUBSCRIBE", "updates")
	}
	var sent atomic.Int64
	var positions sync.Map // maps each message to its value of the counter
	r.repeatTimed(loadClients, func(c *loadClient) {
		message := strconv.FormatInt(sent.Add(1), 10)
		positions.Store(message, publish(c, message))
	})
	return func() {
		r.checkCounter()
		for i, s := range subscribers {
			for want := 1; want <= r.completed() && !r.failed(); want++ {
				v, err := s.conn.client.Read(commandTimeout)
				if err != nil || len(v.Elems) != 3 {
					r.fail("subscriber %d did not receive message %d: %v", i, want, err)
				} else if got, _ := positions.Load(string(v.Elems[2].Text)); got != want {
					r.fail("subscriber %d received message %v instead of %d", i, got, want)
				}
			}
			s.conn.close()
		}
	}
}

// pipelinedPublishers has one client on each node, which pipelines transactions that publish, as a worker with one
// connection does to finish its jobs.
func pipelinedPublishers(r *loadRun) func() {
	const depth = 8
	finish := transaction([]string{"INCR", r.counter()}, []string{"PUBLISH", "updates", "done"})
	r.repeatTimed(len(r.via), func(c *loadClient) { c.pipeline(slices.Repeat(finish, depth)...) })
	return func() { r.expect("the counter", integer(r.admin.do("GET", r.counter())), depth*r.completed()) }
}
