package coordinator

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Grouper collects the calls that clients of one event loop make while others are under
// way, and runs them as one saga, a group. So messages, locks and the decision cost as much
// as for one call (group commit). It belongs to the loop's goroutine.
type Batcher struct {
	n     *Coordinators
	kinds [kinds]batchQueue
	last  uint64 // the hash of the last call of a command that can be repeated
	unfit unfit
	// queued counts the groups of repeats under way by the hash of their words.
	queued map[uint64]int
	spare  []*instance
	shards shardAvailability
}

// kind is a kind of groups. Calls that only read share their keys' locks and take less time than others.
type kind uint8

const (
	reads     kind = iota // of calls with plans that only read
	writes                // of others with plans
	looks                 // of calls with programs that only read
	changes               // of others with programs, none of which uses a key that another one writes
	repeats               // of calls with the same words
	scripts               // of scripts that need only the keys that they declare
	kinds                 // how many there are
	unbatched = kinds
)

const (
	// maxGroup is how many calls a group has at most. maxGroupBytes is how many bytes their
	// words, or their replies, should have. A call with more than maxGroupCall bytes of words
	// gains nothing in a group.
	maxBatchCalls       = 64
	maxBatchBytes       = 256 << 10
	maxBatchedCallBytes = 16 << 10
	// A group of scripts takes no further one once it has maxScriptKeys keys, or maxScriptBytes bytes of words: their
	// writes must fit into one workspace.
	maxScriptKeys  = 256
	maxScriptBytes = saga.MaxWorkspaceBytes / 2
	// maxSpareGroups is how many ended groups are kept for their memory, and keptGroupBytes
	// how much each may have.
	maxPooledBatches    = 8
	maxPooledBatchBytes = 2 << 20
)

// member is who waits for the reply to a call of a group.
type member struct {
	driver Driver
	ticket uint64
}

// group is the part of an instance for a group of calls.
type batchState struct {
	of       *batchQueue // nil: the saga is one call's
	g        *Batcher
	members  []member
	calls    saga.Batch
	keys     usedKeys // of changes
	declared int      // keys of scripts
	hash     uint64   // of the words of repeats
}

// NewGrouper returns the grouper of an event loop.
func (n *Coordinators) NewBatcher() *Batcher {
	return &Batcher{n: n, queued: map[uint64]int{}}
}

// Add is Coordinators.Drive for a call that can run in a group, which Begin begins. It
// returns false, and does nothing, if the call is to run by itself.
func (g *Batcher) Add(d Driver, ticket uint64, call *saga.Call) bool {
	k := g.kind(call)
	if k == unbatched || size(call) > maxBatchedCallBytes || call.Allowance == engine.Probation || !g.shards.allows(g.n, call) {
		return false
	}
	of := &g.kinds[k]
	if c := of.next; c != nil && !c.fits(k, call) {
		of.full, of.next = append(of.full, c), nil
	}
	if of.next == nil {
		of.next = g.collect(k, call)
	}
	of.next.join(k, member{d, ticket}, call)
	return true
}

// collect returns a new group, which a call will join.
func (g *Batcher) collect(k kind, call *saga.Call) *instance {
	c := g.instance(&g.kinds[k])
	c.out.Proto = call.Out.Proto
	c.own = c.calls.Begin(g.n.env, call.DB, call.Now, &c.out)
	switch k {
	case looks, changes:
		c.calls.SetInterleaved()
	case repeats:
		c.calls.Repeat(g.n.env, &c.own)
		c.hash = hashOf(call)
	case scripts:
		c.calls.RunScripts(g.n.env, &c.own)
	}
	c.call = &c.own
	return c
}

// kind returns the kind of groups that the call may be in.
func (g *Batcher) kind(call *saga.Call) kind {
	if ok, only := g.n.env.CanBatch(call); ok {
		if only {
			return reads
		}
		return writes
	}
	if g.n.env.ScriptKeys(call) > 0 {
		if left := g.unfit.of(call); *left > 0 {
			*left--
			return unbatched
		}
		if g.n.env.Monitored.Load() { // which would show a script twice if its group fell apart
			return unbatched
		}
		return scripts
	}
	if g.n.env.Repeats(call) {
		h := hashOf(call)
		again := h == g.last
		if g.last = h; again {
			return repeats
		}
	}
	switch ok, only := g.n.env.CanInterleave(call); {
	case !ok:
		return unbatched
	case only:
		return looks
	}
	return changes
}

var groupSeed = maphash.MakeSeed()

func hashOf(call *saga.Call) uint64 {
	var h maphash.Hash
	h.SetSeed(groupSeed)
	for _, w := range call.Args {
		h.Write(w)
		h.WriteByte(0)
	}
	return h.Sum64()
}

// usedKeys are the keys of the calls of a group.
type usedKeys []usedKey

type usedKey struct {
	hash   uint64
	writes bool
}

// add adds a call's keys.
func (u usedKeys) add(call *saga.Call) usedKeys {
	var scratch [8]command.KeyPos
	keys, _ := command.Keys(call.Cmd, call.Args, scratch[:0]) // with an error the call replies with that, and uses none
	for _, k := range keys {
		u = append(u, usedKey{maphash.Bytes(groupSeed, call.Args[k.Pos]), k.Access&command.RO == 0})
	}
	return u
}

// admits tells whether a call uses no key that the others write, and writes none that they use.
func (u usedKeys) admits(call *saga.Call) bool {
	var scratch [8]usedKey
	for _, k := range usedKeys(scratch[:0]).add(call) {
		if slices.ContainsFunc(u, func(o usedKey) bool { return o.hash == k.hash && (o.writes || k.writes) }) {
			return false
		}
	}
	return true
}

// repeats tells whether the call has the same words as those of the group.
func (c *instance) repeats(call *saga.Call) bool {
	first := &c.calls.Calls[0]
	return first.Cmd == call.Cmd && slices.EqualFunc(first.Args[1:], call.Args[1:], bytes.Equal)
}

// fits tells whether a group of this kind has room for the call.
func (c *instance) fits(k kind, call *saga.Call) bool {
	switch {
	case len(c.members) >= c.of.most, c.args.Size() >= maxBatchBytes, c.own.DB != call.DB, c.out.Proto != call.Out.Proto:
		return false
	case k == changes:
		return c.keys.admits(call)
	case k == repeats:
		return c.repeats(call)
	case k == scripts:
		return c.declared < maxScriptKeys && c.args.Size() < maxScriptBytes
	}
	return true
}

// size returns how many bytes the words of a call have.
func size(call *saga.Call) (n int) {
	for _, w := range call.Args {
		n += len(w)
	}
	for i := range call.Queue {
		for _, w := range call.Queue[i].Args {
			n += len(w)
		}
	}
	return n
}

// join adds a copy of the call to a group of this kind.
func (c *instance) join(k kind, m member, call *saga.Call) {
	switch c.members = append(c.members, m); k {
	case changes:
		c.keys = c.keys.add(call)
	case scripts:
		c.declared += c.n.env.ScriptKeys(call)
	}
	n := len(c.calls.Calls)
	if n < cap(c.calls.Calls) {
		c.calls.Calls = c.calls.Calls[:n+1] // with the memory of an earlier call's queue
	} else {
		c.calls.Calls = append(c.calls.Calls, saga.Call{})
	}
	call.OwnInto(&c.calls.Calls[n], &c.args, &c.out) // which is empty, and all have the same protocol
}

func (g *Batcher) instance(of *batchQueue) *instance {
	var c *instance
	if n := len(g.spare); n > 0 {
		c, g.spare = g.spare[n-1], g.spare[:n-1]
	} else {
		c = &instance{}
	}
	c.n, c.of, c.g = g.n, of, g
	return c
}

// hand gives each member its reply.
func (c *instance) hand(out []byte) {
	if c.coordinator.Failed() || reply.Is(out, errUnknown) {
		c.apart(out)
		return
	}
	from := 0
	for i, m := range c.members {
		to := c.calls.Ends[i]
		if to == saga.Apart {
			c.driveMember(i)
			continue
		}
		m.driver.Done(m.ticket, out[from:to:to])
		from = to
	}
	c.of.most = max(1, min(2*c.of.most, maxBatchCalls, maxBatchBytes*len(c.members)/max(1, len(out))))
}

// apart ends a group whose saga has failed. If nothing was done, each call runs again by
// itself, as another one may have caused the failure. Else all members get the error. They
// also do if the node may not serve any more, as it must begin nothing then.
func (c *instance) apart(out []byte) {
	if saga.Undone(out) && !c.fenced {
		c.splitBatch()
		return
	}
	for _, m := range c.members {
		m.driver.Done(m.ticket, out)
	}
}

// scatter makes each call of a group run by itself.
func (c *instance) splitBatch() {
	inOrder := c.of == &c.g.kinds[repeats] || c.of == &c.g.kinds[scripts]
	for i, m := range c.members {
		switch {
		case !inOrder:
			c.driveMember(i)
		case !slices.ContainsFunc(c.members[:i], func(before member) bool { return before.driver == m.driver }):
			c.pin()
			c.driveSequentially(i)
		}
	}
}

// keep keeps the group's memory from being used again, as its calls are in it.
func (c *instance) pin() {
	c.n.mu.Lock()
	c.refs++
	c.n.mu.Unlock()
}

// drive makes one call of a group run by itself.
func (c *instance) driveMember(i int) {
	c.pin()
	m, call := c.members[i], &c.calls.Calls[i]
	m.driver.Post(func() { c.n.Drive(m.driver, m.ticket, call, m.driver.Post) })
}

// dismiss keeps the memory of a group that has ended.
func (c *instance) dismiss(named bool) {
	c.of.running = slices.DeleteFunc(c.of.running, func(o *instance) bool { return o == c })
	if queued := c.g.queued; c.of == &c.g.kinds[repeats] {
		if queued[c.hash]--; queued[c.hash] == 0 {
			delete(queued, c.hash)
		}
	}
	memory := c.coordinator.Memory() + c.calls.Memory() + c.args.Size()
	if named || len(c.g.spare) >= maxPooledBatches || memory > maxPooledBatchBytes {
		return
	}
	clear(c.members)
	c.calls.Release()
	g, members, calls := c.g, c.members[:0], c.calls
	c.reset()
	c.members, c.calls = members, calls
	g.spare = append(g.spare, c)
}
