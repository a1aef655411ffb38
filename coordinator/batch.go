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

// Batcher collects the calls that the clients of one event loop make while earlier calls are in progress, and runs them
// as a single saga, called a batch. The calls share one set of messages, locks and one commit decision (group commit).
// A Batcher must be used only on its loop's goroutine.
type Batcher struct {
	n           *Coordinators
	queues      [numBatchKinds]batchQueue
	lastHash    uint64 // the hash of the latest call of a repeatable command
	unbatchable unbatchableScripts
	// runningRepeats counts the running batches of repeated calls by the hash of their arguments.
	runningRepeats map[uint64]int
	free           []*instance
	shards         shardAvailability
}

// batchKind classifies batches. Reads are batched separately, because they share their locks and finish sooner than
// writes.
type batchKind uint8

const (
	planReads     batchKind = iota // read-only calls with plans
	planWrites                     // other calls with plans
	programReads                   // read-only calls with programs
	programWrites                  // other calls with programs, none of which uses a key that another one writes
	repeatedCalls                  // calls with identical arguments
	scriptCalls                    // scripts that use only their declared keys
	numBatchKinds
	unbatched = numBatchKinds
)

const (
	// maxBatchCalls is the maximum number of calls in a batch, and maxBatchBytes is the soft limit on the size of their
	// arguments or replies. A call with more than maxBatchedCallBytes of arguments gains nothing from batching.
	maxBatchCalls       = 64
	maxBatchBytes       = 256 << 10
	maxBatchedCallBytes = 16 << 10
	// A batch of scripts is full once it has maxScriptKeys keys or maxScriptBytes of arguments, because all of its
	// writes must fit into one workspace.
	maxScriptKeys  = 256
	maxScriptBytes = saga.MaxWorkspaceBytes / 2
	// maxPooledBatches is how many finished batches are kept for reuse, and maxPooledBatchBytes limits the memory that
	// each may hold.
	maxPooledBatches    = 8
	maxPooledBatchBytes = 2 << 20
)

// batchMember identifies the recipient of the reply to one call of a batch.
type batchMember struct {
	driver Driver
	ticket uint64
}

// batchState is the part of an instance that is used when the saga is a batch.
type batchState struct {
	queue        *batchQueue // nil if the saga is a single call
	batcher      *Batcher
	members      []batchMember
	calls        saga.Batch
	keys         usedKeys // for programWrites
	declaredKeys int      // for scriptCalls
	hash         uint64   // of the arguments, for repeatedCalls
}

// NewBatcher returns a Batcher for one event loop.
func (n *Coordinators) NewBatcher() *Batcher {
	return &Batcher{n: n, runningRepeats: map[uint64]int{}}
}

// Add is like Coordinators.Drive, but adds the call to a batch that StartReady starts later. If the call cannot be
// batched, Add does nothing and returns false.
func (g *Batcher) Add(d Driver, ticket uint64, call *saga.Call) bool {
	k := g.kindOf(call)
	if k == unbatched || argBytes(call) > maxBatchedCallBytes || call.Allowance == engine.Probation ||
		!g.shards.allows(g.n, call) {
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

// newBatch returns an empty batch that is set up for the given call.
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

// kindOf returns the kind of batch that the call can join, or unbatched.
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
		if g.n.env.Monitored.Load() { // MONITOR would show a script twice if its batch were split.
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

// usedKeys holds the hashes of the keys that the calls of a batch use.
type usedKeys []usedKey

type usedKey struct {
	hash   uint64
	writes bool
}

// add appends the keys of a call.
func (u usedKeys) add(call *saga.Call) usedKeys {
	var scratch [8]command.KeyPos
	// On error, the call replies with that error and uses no keys.
	keys, _ := command.Keys(call.Cmd, call.Args, scratch[:0])
	for _, k := range keys {
		u = append(u, usedKey{maphash.Bytes(hashSeed, call.Args[k.Pos]), k.Access&command.RO == 0})
	}
	return u
}

// compatibleWith reports whether the call neither uses a key that the batch writes nor writes a key that the batch
// uses.
func (u usedKeys) compatibleWith(call *saga.Call) bool {
	var scratch [8]usedKey
	for _, k := range usedKeys(scratch[:0]).add(call) {
		if slices.ContainsFunc(u, func(o usedKey) bool { return o.hash == k.hash && (o.writes || k.writes) }) {
			return false
		}
	}
	return true
}

// hasSameArgs reports whether the call is identical to the calls in the batch.
func (c *instance) hasSameArgs(call *saga.Call) bool {
	first := &c.calls.Calls[0]
	return first.Cmd == call.Cmd && slices.EqualFunc(first.Args[1:], call.Args[1:], bytes.Equal)
}

// fits reports whether the call can be added to this batch of kind k.
func (c *instance) fits(k batchKind, call *saga.Call) bool {
	switch {
	case len(c.members) >= c.queue.maxCalls, c.args.Size() >= maxBatchBytes, c.ownCall.DB != call.DB,
		c.out.Proto != call.Out.Proto:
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

// argBytes returns the total size of a call's arguments, including those of its queued commands.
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

// addCall adds a copy of the call to this batch of kind k.
func (c *instance) addCall(k batchKind, m batchMember, call *saga.Call) {
	switch c.members = append(c.members, m); k {
	case programWrites:
		c.keys = c.keys.add(call)
	case scriptCalls:
		c.declaredKeys += c.n.env.ScriptKeys(call)
	}
	n := len(c.calls.Calls)
	if n < cap(c.calls.Calls) {
		c.calls.Calls = c.calls.Calls[:n+1] // Reuse the queue of an earlier call.
	} else {
		c.calls.Calls = append(c.calls.Calls, saga.Call{})
	}
	// The calls can share the batch's writer, because it is still empty and all calls use the same protocol version.
	call.CloneInto(&c.calls.Calls[n], &c.args, &c.out)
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

// distributeReplies gives each member of the batch its reply.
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

// failBatch handles a batch whose saga has failed. If the saga had no effect, each call is retried individually,
// because another call may have caused the failure. If it may have had an effect, or if the node is fenced and so must
// not start new sagas, every member gets the error.
func (c *instance) failBatch(out []byte) {
	if saga.HadNoEffect(out) && !c.fenced {
		c.splitBatch()
		return
	}
	for _, m := range c.members {
		m.driver.Done(m.ticket, out)
	}
}

// splitBatch runs each call of the batch individually.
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

// pin prevents reuse of the batch's memory, which still holds calls that are about to run.
func (c *instance) pin() {
	c.n.mu.Lock()
	c.refs++
	c.n.mu.Unlock()
}

// driveMember runs call i of the batch individually.
func (c *instance) driveMember(i int) {
	c.pin()
	m, call := c.members[i], &c.calls.Calls[i]
	m.driver.Post(func() { c.n.Drive(m.driver, m.ticket, call, m.driver.Post) })
}

// recycleBatch removes a finished batch from its queue and keeps it for reuse if possible.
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
