package coordinator

import (
	"hash/maphash"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
)

// The calls of a client's pipeline that may use the same keys must run in their order. So each waits until the one before
// it has its reply, but for calls with the same words and for scripts: those run in one group, one after the other.

// Follows tells whether a call can join the group that has the client's last one, behind it. If so, and the client's other
// calls under way use none of its keys, Join must be called for it before anything else happens on the loop.
func (g *Batcher) CanAddOrdered(d Driver, call *saga.Call) bool {
	k := g.orderedKind(call)
	if k == unbatched {
		return false
	}
	c := g.queues[k].collecting
	return c != nil && c.fits(k, call) && slices.ContainsFunc(c.members, func(m batchMember) bool { return m.driver == d }) &&
		g.shards.allows(g.n, call)
}

// Join is Add for a call that Follows.
func (g *Batcher) AddOrdered(d Driver, ticket uint64, call *saga.Call) {
	k := g.orderedKind(call)
	g.queues[k].collecting.addCall(k, batchMember{d, ticket}, call)
}

// inOrder returns the kind of groups in which the call may run behind others.
func (g *Batcher) orderedKind(call *saga.Call) batchKind {
	switch env := g.n.env; {
	case argBytes(call) > maxBatchedCallBytes:
	case env.CanRepeat(call):
		return repeatedCalls
	case env.ScriptKeys(call) > 0 && *g.unbatchable.counter(call) == 0:
		return scriptCalls
	}
	return unbatched
}

// unfit has, by the hash of a script, how many of its calls are to run by themselves, as one has ended a group.
type unbatchableScripts [256]uint16

// unfitFor is how many those are. So groups that come to nothing cost a script that never fits a few percent.
const unbatchedCalls = 4096

func (u *unbatchableScripts) counter(call *saga.Call) *uint16 {
	return &u[uint8(maphash.Bytes(hashSeed, call.Args[1]))]
}

// inTurn drives one client's calls of a group that has fallen apart one after the other.
type sequentialDriver struct {
	Driver
	c *instance
	i int // the call that runs
}

// Done implements Driver.
func (t *sequentialDriver) Done(ticket uint64, out []byte) {
	if n := slices.IndexFunc(t.c.members[t.i+1:], func(m batchMember) bool { return m.driver == t.Driver }); n >= 0 {
		defer t.c.driveSequentially(t.i + 1 + n) // also after a panic, as nobody else would
	}
	t.Driver.Done(ticket, out)
}

// driveInTurn makes a client's calls of a group run by themselves, from the group's i-th on.
func (c *instance) driveSequentially(i int) {
	m, call := c.members[i], &c.calls.Calls[i]
	m.driver.Post(func() { c.n.Drive(&sequentialDriver{m.driver, c, i}, m.ticket, call, m.driver.Post) })
}
