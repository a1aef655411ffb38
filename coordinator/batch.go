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

// Batcher collects the calls that an event loop's clients make while earlier calls are in progress, and runs them as a
// single saga, called a batch. The calls in a batch share their messages, their locks and one commit decision (group
// commit). A Batcher must be used only on its loop's goroutine.
type Batcher struct {
	coords      *Coordinators
	queues      [numBatchKinds]batchQueue
	lastHash    uint64 // the argument hash of the most recent repeatable call
	unbatchable unbatchableScripts
	// runningRepeats counts the running repeatedCalls batches, keyed by argument hash.
	runningRepeats map[uint64]int
	free           []*instance
	shards         shardAvailability
}

// batchKind classifies batches. Reads are batched separately, because they share their locks and finish sooner than
// writes.
type batchKind uint8

const (
	planReads     batchKind = iota // read-only calls whose steps are known in advance (see saga.Plan)
	planWrites                     // write calls whose steps are known in advance
	programReads                   // read-only calls that run a saga.Program
	programWrites                  // write calls that run a saga.Program and do not conflict with each other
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

// batchState holds the instance fields that are used only when the saga is a batch.
type batchState struct {
	queue        *batchQueue // nil if the saga is a single call
	batcher      *Batcher
	members      []batchMember
	calls        saga.Batch
	keys         usedKeys // for programWrites
	declaredKeys int      // for scriptCalls
	hash         uint64   // the argument hash, for repeatedCalls
}

// NewBatcher returns a Batcher for one event loop.
func (cs *Coordinators) NewBatcher() *Batcher {
	return &Batcher{coords: cs, runningRepeats: map[uint64]int{}}
}

// Add adds the call to a batch, which StartReady starts later. The reply is delivered to driver.Done. If the call
// cannot be batched, Add does nothing and returns false.
func (b *Batcher) Add(driver Driver, ticket uint64, call *saga.Call) bool {
	k := b.kindOf(call)
	if k == unbatched || argBytes(call) > maxBatchedCallBytes || call.Limits == engine.Probation ||
		!b.shards.allows(b.coords, call) {
		return false
	}
	queue := &b.queues[k]
	if inst := queue.collecting; inst != nil && !inst.fits(k, call) {
		queue.full, queue.collecting = append(queue.full, inst), nil
	}
	if queue.collecting == nil {
		queue.collecting = b.newBatch(k, call)
	}
	queue.collecting.addCall(k, batchMember{driver, ticket}, call)
	return true
}

// newBatch returns an empty batch that is set up for the given call.
func (b *Batcher) newBatch(k batchKind, call *saga.Call) *instance {
	inst := b.newInstance(&b.queues[k])
	inst.out.Proto = call.Out.Proto
	inst.ownCall = inst.calls.Reset(b.coords.env, call.DB, call.Now, &inst.out)
	switch k {
	case programReads, programWrites:
		inst.calls.SetInterleaved()
	case repeatedCalls:
		inst.calls.SetRepeated(b.coords.env, &inst.ownCall)
		inst.hash = hashArgs(call)
	case scriptCalls:
		inst.calls.SetScripts(b.coords.env, &inst.ownCall)
	}
	inst.call = &inst.ownCall
	return inst
}

// kindOf returns the kind of batch that the call can join, or unbatched.
func (b *Batcher) kindOf(call *saga.Call) batchKind {
	if ok, readOnly := b.coords.env.CanBatch(call); ok {
		if readOnly {
			return planReads
		}
		return planWrites
	}
	if b.coords.env.ScriptKeys(call) > 0 {
		if remaining := b.unbatchable.counter(call); *remaining > 0 {
			*remaining--
			return unbatched
		}
		if b.coords.env.Monitored.Load() { // MONITOR would show a script twice if its batch were split.
			return unbatched
		}
		return scriptCalls
	}
	if b.coords.env.CanRepeat(call) {
		h := hashArgs(call)
		repeated := h == b.lastHash
		if b.lastHash = h; repeated {
			return repeatedCalls
		}
	}
	switch ok, readOnly := b.coords.env.CanInterleave(call); {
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
	for _, arg := range call.Args {
		h.Write(arg)
		h.WriteByte(0)
	}
	return h.Sum64()
}

// usedKeys holds the hashes of all keys used by a batch's calls.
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

// compatibleWith reports whether the call is free of conflicts with the batch. They conflict if both use the same key
// and at least one of them writes it.
func (u usedKeys) compatibleWith(call *saga.Call) bool {
	var scratch [8]usedKey
	for _, k := range usedKeys(scratch[:0]).add(call) {
		if slices.ContainsFunc(u, func(other usedKey) bool {
			return other.hash == k.hash && (other.writes || k.writes)
		}) {
			return false
		}
	}
	return true
}

// hasSameArgs reports whether the call is identical to the calls in the batch.
func (inst *instance) hasSameArgs(call *saga.Call) bool {
	first := &inst.calls.Calls[0]
	return first.Cmd == call.Cmd && slices.EqualFunc(first.Args[1:], call.Args[1:], bytes.Equal)
}

// fits reports whether the call can be added to this batch of kind k.
func (inst *instance) fits(k batchKind, call *saga.Call) bool {
	switch {
	case len(inst.members) >= inst.queue.maxCalls, inst.args.Size() >= maxBatchBytes, inst.ownCall.DB != call.DB,
		inst.out.Proto != call.Out.Proto:
		return false
	case k == programWrites:
		return inst.keys.compatibleWith(call)
	case k == repeatedCalls:
		return inst.hasSameArgs(call)
	case k == scriptCalls:
		return inst.declaredKeys < maxScriptKeys && inst.args.Size() < maxScriptBytes
	}
	return true
}

// argBytes returns the total size of a call's arguments, including those of its queued commands.
func argBytes(call *saga.Call) (n int) {
	for _, arg := range call.Args {
		n += len(arg)
	}
	for i := range call.Queue {
		for _, arg := range call.Queue[i].Args {
			n += len(arg)
		}
	}
	return n
}

// addCall adds a copy of the call to this batch of kind k.
func (inst *instance) addCall(k batchKind, m batchMember, call *saga.Call) {
	switch inst.members = append(inst.members, m); k {
	case programWrites:
		inst.keys = inst.keys.add(call)
	case scriptCalls:
		inst.declaredKeys += inst.coords.env.ScriptKeys(call)
	}
	n := len(inst.calls.Calls)
	if n < cap(inst.calls.Calls) {
		inst.calls.Calls = inst.calls.Calls[:n+1] // Reuse the Queue slice of the call that last occupied this element.
	} else {
		inst.calls.Calls = append(inst.calls.Calls, saga.Call{})
	}
	// The calls can share the batch's writer, because it is still empty and all calls use the same protocol version.
	call.CloneInto(&inst.calls.Calls[n], &inst.args, &inst.out)
}

func (b *Batcher) newInstance(queue *batchQueue) *instance {
	var inst *instance
	if n := len(b.free); n > 0 {
		inst, b.free = b.free[n-1], b.free[:n-1]
	} else {
		inst = &instance{}
	}
	inst.coords, inst.queue, inst.batcher = b.coords, queue, b
	return inst
}

// distributeReplies gives each member of the batch its reply.
func (inst *instance) distributeReplies(out []byte) {
	if inst.coordinator.Failed() || reply.Is(out, errAbandoned) {
		inst.failBatch(out)
		return
	}
	from := 0
	for i, m := range inst.members {
		to := inst.calls.Ends[i]
		if to == saga.RunSeparately {
			inst.driveMember(i)
			continue
		}
		m.driver.Done(m.ticket, out[from:to:to])
		from = to
	}
	inst.queue.maxCalls = max(1,
		min(2*inst.queue.maxCalls, maxBatchCalls, maxBatchBytes*len(inst.members)/max(1, len(out))))
}

// failBatch handles a batch whose saga has failed. If the saga had no effect, each call is retried individually,
// because another call may have caused the failure. If it may have had an effect, or if the node is fenced and so must
// not start new sagas, every member gets the error.
func (inst *instance) failBatch(out []byte) {
	if saga.HadNoEffect(out) && !inst.fenced {
		inst.splitBatch()
		return
	}
	for _, m := range inst.members {
		m.driver.Done(m.ticket, out)
	}
}

// splitBatch runs each call of the batch individually.
func (inst *instance) splitBatch() {
	inOrder := inst.queue == &inst.batcher.queues[repeatedCalls] || inst.queue == &inst.batcher.queues[scriptCalls]
	for i, m := range inst.members {
		switch {
		case !inOrder:
			inst.driveMember(i)
		case !slices.ContainsFunc(inst.members[:i], func(earlier batchMember) bool {
			return earlier.driver == m.driver
		}):
			inst.pin()
			inst.driveSequentially(i)
		}
	}
}

// pin prevents reuse of the batch's memory, which still holds calls that are about to run.
func (inst *instance) pin() {
	inst.coords.mu.Lock()
	inst.refs++
	inst.coords.mu.Unlock()
}

// driveMember runs call i of the batch individually.
func (inst *instance) driveMember(i int) {
	inst.pin()
	m, call := inst.members[i], &inst.calls.Calls[i]
	m.driver.Post(func() { inst.coords.Drive(m.driver, m.ticket, call, m.driver.Post) })
}

// recycleBatch removes a finished batch from its queue and keeps it for reuse if possible.
func (inst *instance) recycleBatch(referenced bool) {
	inst.queue.end(inst, inst.coords.runtime.Now(), inst.coords.runtime.Log())
	if running := inst.batcher.runningRepeats; inst.queue == &inst.batcher.queues[repeatedCalls] {
		if running[inst.hash]--; running[inst.hash] == 0 {
			delete(running, inst.hash)
		}
	}
	memory := inst.coordinator.Memory() + inst.calls.Memory() + inst.args.Size()
	if referenced || len(inst.batcher.free) >= maxPooledBatches || memory > maxPooledBatchBytes {
		return
	}
	clear(inst.members)
	inst.calls.Release()
	batcher, members, calls := inst.batcher, inst.members[:0], inst.calls
	inst.reset()
	inst.members, inst.calls = members, calls
	batcher.free = append(batcher.free, inst)
}
