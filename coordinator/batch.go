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
	n           *Coordinators
	queues      [numBatchKinds]batchQueue
	lastHash    uint64 // the hash of the last call of a command that can be repeated
	unbatchable unbatchableScripts
	// queued counts the groups of repeats under way by the hash of their words.
	runningRepeats map[uint64]int
	free           []*instance
	shards         shardAvailability
}

// kind is a kind of groups. Calls that only read share their keys' locks and take less time than others.
type batchKind uint8

const (
	planReads     batchKind = iota // of calls with plans that only read
	planWrites                     // of others with plans
	programReads                   // of calls with programs that only read
	programWrites                  // of others with programs, none of which uses a key that another one writes
	repeatedCalls                  // of calls with the same words
	scriptCalls                    // of scripts that need only the keys that they declare
	numBatchKinds                  // how many there are
	unbatched     = numBatchKinds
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
type batchMember struct {
	driver Driver
	ticket uint64
}

// group is the part of an instance for a group of calls.
type batchState struct {
	queue        *batchQueue // nil: the saga is one call's
	batcher      *Batcher
	members      []batchMember
	calls        saga.Batch
	keys         usedKeys // of changes
	declaredKeys int      // keys of scripts
	hash         uint64   // of the words of repeats
}

// NewGrouper returns the grouper of an event loop.
func (n *Coordinators) NewBatcher() *Batcher {
	return &Batcher{n: n, runningRepeats: map[uint64]int{}}
}

// Add is Coordinators.Drive for a call that can run in a group, which Begin begins. It
// returns false, and does nothing, if the call is to run by itself.
func (g *Batcher) Add(d Driver, ticket uint64, call *saga.Call) bool {
	k := g.kindOf(call)
	if k == unbatched || argBytes(call) > maxBatchedCallBytes || call.Allowance == engine.Probation || !g.shards.allows(g.n, call) {
		return false
	}
	queue := &g.queues[k]
	if c := queue.collecting; c != nil && !c.fits(k, call) {
		queue.full, queue.collecting = append(queue.full, c), nil
	}
	if queue.collecting == nil {
		queue.collecting = g.newBatch(k, call)
	}
	queue.collecting.addCall(k, batchMember{d, ticket}, call)
	return true
}

// collect returns a new group, which a call will join.
func (g *Batcher) newBatch(k batchKind, call *saga.Call) *instance {
	c := g.newInstance(&g.queues[k])
	c.out.Proto = call.Out.Proto
	c.ownCall = c.calls.Reset(g.n.env, call.DB, call.Now, &c.out)
	switch k {
	case programReads, programWrites:
		c.calls.SetInterleaved()
	case repeatedCalls:
		c.calls.SetRepeated(g.n.env, &c.ownCall)
		c.hash = hashArgs(call)
	case scriptCalls:
		c.calls.SetScripts(g.n.env, &c.ownCall)
	}
	c.call = &c.ownCall
	return c
}

// kind returns the kind of groups that the call may be in.
func (g *Batcher) kindOf(call *saga.Call) batchKind {
	if ok, readOnly := g.n.env.CanBatch(call); ok {
		if readOnly {
			return planReads
		}
		return planWrites
	}
	if g.n.env.ScriptKeys(call) > 0 {
		if left := g.unbatchable.counter(call); *left > 0 {
			*left--
			return unbatched
		}
		if g.n.env.Monitored.Load() { // which would show a script twice if its group fell apart
			return unbatched
		}
		return scriptCalls
	}
	if g.n.env.CanRepeat(call) {
		h := hashArgs(call)
		repeated := h == g.lastHash
		if g.lastHash = h; repeated {
			return repeatedCalls
		}
	}
	switch ok, readOnly := g.n.env.CanInterleave(call); {
	case !ok:
		return unbatched
	case readOnly:
		return programReads
	}
	return programWrites
}

var hashSeed = maphash.MakeSeed()

func hashArgs(call *saga.Call) uint64 {
	var h maphash.Hash
	h.SetSeed(hashSeed)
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
		u = append(u, usedKey{maphash.Bytes(hashSeed, call.Args[k.Pos]), k.Access&command.RO == 0})
	}
	return u
}

// admits tells whether a call uses no key that the others write, and writes none that they use.
func (u usedKeys) compatibleWith(call *saga.Call) bool {
	var scratch [8]usedKey
	for _, k := range usedKeys(scratch[:0]).add(call) {
		if slices.ContainsFunc(u, func(o usedKey) bool { return o.hash == k.hash && (o.writes || k.writes) }) {
			return false
		}
	}
	return true
}

// repeats tells whether the call has the same words as those of the group.
func (c *instance) hasSameArgs(call *saga.Call) bool {
	first := &c.calls.Calls[0]
	return first.Cmd == call.Cmd && slices.EqualFunc(first.Args[1:], call.Args[1:], bytes.Equal)
}

// fits tells whether a group of this kind has room for the call.
func (c *instance) fits(k batchKind, call *saga.Call) bool {
	switch {
	case len(c.members) >= c.queue.maxCalls, c.args.Size() >= maxBatchBytes, c.ownCall.DB != call.DB, c.out.Proto != call.Out.Proto:
		return false
	case k == programWrites:
		return c.keys.compatibleWith(call)
	case k == repeatedCalls:
		return c.hasSameArgs(call)
	case k == scriptCalls:
		return c.declaredKeys < maxScriptKeys && c.args.Size() < maxScriptBytes
	}
	return true
}

// size returns how many bytes the words of a call have.
func argBytes(call *saga.Call) (n int) {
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
func (c *instance) addCall(k batchKind, m batchMember, call *saga.Call) {
	switch c.members = append(c.members, m); k {
	case programWrites:
		c.keys = c.keys.add(call)
	case scriptCalls:
		c.declaredKeys += c.n.env.ScriptKeys(call)
	}
	n := len(c.calls.Calls)
	if n < cap(c.calls.Calls) {
		c.calls.Calls = c.calls.Calls[:n+1] // with the memory of an earlier call's queue
	} else {
		c.calls.Calls = append(c.calls.Calls, saga.Call{})
	}
	call.CloneInto(&c.calls.Calls[n], &c.args, &c.out) // which is empty, and all have the same protocol
}

func (g *Batcher) newInstance(queue *batchQueue) *instance {
	var c *instance
	if n := len(g.free); n > 0 {
		c, g.free = g.free[n-1], g.free[:n-1]
	} else {
		c = &instance{}
	}
	c.n, c.queue, c.batcher = g.n, queue, g
	return c
}

// hand gives each member its reply.
func (c *instance) distributeReplies(out []byte) {
	if c.coordinator.Failed() || reply.Is(out, errUnknown) {
		c.failBatch(out)
		return
	}
	from := 0
	for i, m := range c.members {
		to := c.calls.Ends[i]
		if to == saga.RunSeparately {
			c.driveMember(i)
			continue
		}
		m.driver.Done(m.ticket, out[from:to:to])
		from = to
	}
	c.queue.maxCalls = max(1, min(2*c.queue.maxCalls, maxBatchCalls, maxBatchBytes*len(c.members)/max(1, len(out))))
}

// apart ends a group whose saga has failed. If nothing was done, each call runs again by
// itself, as another one may have caused the failure. Else all members get the error. They
// also do if the node may not serve any more, as it must begin nothing then.
func (c *instance) failBatch(out []byte) {
	if saga.HadNoEffect(out) && !c.fenced {
		c.splitBatch()
		return
	}
	for _, m := range c.members {
		m.driver.Done(m.ticket, out)
	}
}

// scatter makes each call of a group run by itself.
func (c *instance) splitBatch() {
	inOrder := c.queue == &c.batcher.queues[repeatedCalls] || c.queue == &c.batcher.queues[scriptCalls]
	for i, m := range c.members {
		switch {
		case !inOrder:
			c.driveMember(i)
		case !slices.ContainsFunc(c.members[:i], func(before batchMember) bool { return before.driver == m.driver }):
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
func (c *instance) recycleBatch(referenced bool) {
	c.queue.running = slices.DeleteFunc(c.queue.running, func(o *instance) bool { return o == c })
	if queued := c.batcher.runningRepeats; c.queue == &c.batcher.queues[repeatedCalls] {
		if queued[c.hash]--; queued[c.hash] == 0 {
			delete(queued, c.hash)
		}
	}
	memory := c.coordinator.Memory() + c.calls.Memory() + c.args.Size()
	if referenced || len(c.batcher.free) >= maxPooledBatches || memory > maxPooledBatchBytes {
		return
	}
	clear(c.members)
	c.calls.Release()
	g, members, calls := c.batcher, c.members[:0], c.calls
	c.reset()
	c.members, c.calls = members, calls
	g.free = append(g.free, c)
}
