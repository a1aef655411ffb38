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
func (g *Batcher) Follows(d Driver, call *saga.Call) bool {
	k := g.inOrder(call)
	if k == unbatched {
		return false
	}
	c := g.kinds[k].next
	return c != nil && c.fits(k, call) && slices.ContainsFunc(c.members, func(m member) bool { return m.driver == d }) &&
		g.shards.allows(g.n, call)
}

// Join is Add for a call that Follows.
func (g *Batcher) Join(d Driver, ticket uint64, call *saga.Call) {
	k := g.inOrder(call)
	g.kinds[k].next.join(k, member{d, ticket}, call)
}

// inOrder returns the kind of groups in which the call may run behind others.
func (g *Batcher) inOrder(call *saga.Call) kind {
	switch env := g.n.env; {
	case size(call) > maxBatchedCallBytes:
	case env.Repeats(call):
		return repeats
	case env.ScriptKeys(call) > 0 && *g.unfit.of(call) == 0:
		return scripts
	}
	return unbatched
}

// unfit has, by the hash of a script, how many of its calls are to run by themselves, as one has ended a group.
type unfit [256]uint16

// unfitFor is how many those are. So groups that come to nothing cost a script that never fits a few percent.
const unfitFor = 4096

func (u *unfit) of(call *saga.Call) *uint16 {
	return &u[uint8(maphash.Bytes(groupSeed, call.Args[1]))]
}

// inTurn drives one client's calls of a group that has fallen apart one after the other.
type inTurn struct {
	Driver
	c *instance
	i int // the call that runs
}

// Done implements Driver.
func (t *inTurn) Done(ticket uint64, out []byte) {
	if n := slices.IndexFunc(t.c.members[t.i+1:], func(m member) bool { return m.driver == t.Driver }); n >= 0 {
		defer t.c.driveSequentially(t.i + 1 + n) // also after a panic, as nobody else would
	}
	t.Driver.Done(ticket, out)
}

// driveInTurn makes a client's calls of a group run by themselves, from the group's i-th on.
func (c *instance) driveSequentially(i int) {
	m, call := c.members[i], &c.calls.Calls[i]
	m.driver.Post(func() { c.n.Drive(&inTurn{m.driver, c, i}, m.ticket, call, m.driver.Post) })
}
