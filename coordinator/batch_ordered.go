package coordinator

import (
	"hash/maphash"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
)

// A client's pipelined calls must run in order if they may use the same keys, so each call normally waits for the reply
// to the previous one. Identical calls and scripts are exceptions, because they can run sequentially within one batch.

// CanAddOrdered reports whether the call can join the same batch as the client's previous call and run after it. The
// result is valid only until the loop runs anything else. Before calling AddOrdered, the caller must check that none of
// the client's other pending calls use the same keys.
func (b *Batcher) CanAddOrdered(driver Driver, call *saga.Call) bool {
	k := b.orderedKind(call)
	if k == unbatched {
		return false
	}
	inst := b.queues[k].collecting
	return inst != nil && inst.fits(k, call) &&
		slices.ContainsFunc(inst.members, func(m batchMember) bool { return m.driver == driver }) &&
		b.shards.allows(b.coords, call)
}

// AddOrdered appends the call to the batch that holds the client's previous call. CanAddOrdered must have just returned
// true for it.
func (b *Batcher) AddOrdered(driver Driver, ticket uint64, call *saga.Call) {
	k := b.orderedKind(call)
	b.queues[k].collecting.addCall(k, batchMember{driver, ticket}, call)
}

// orderedKind returns the kind of batch in which the call can run after its client's earlier calls, or unbatched if
// there is none.
func (b *Batcher) orderedKind(call *saga.Call) batchKind {
	switch env := b.coords.env; {
	case argBytes(call) > maxBatchedCallBytes:
	case env.CanRepeat(call):
		return repeatedCalls
	case env.ScriptKeys(call) > 0 && *b.unbatchable.counter(call) == 0:
		return scriptCalls
	}
	return unbatched
}

// unbatchableScripts temporarily excludes a script from batching after it has forced a batch to be split. Each counter,
// indexed by script hash, is the number of calls that must still run unbatched.
type unbatchableScripts [256]uint16

// unbatchedCalls is the value to which a script's counter is set after a split. For a script that can never be batched,
// it limits the cost of failed batches to a few percent.
const unbatchedCalls = 4096

func (u *unbatchableScripts) counter(call *saga.Call) *uint16 {
	return &u[uint8(maphash.Bytes(hashSeed, call.Args[1]))]
}

// sequentialDriver runs one client's calls from a split batch, one at a time.
type sequentialDriver struct {
	Driver
	batch *instance
	index int // the index of the running call
}

// Done implements Driver.
func (d *sequentialDriver) Done(ticket uint64, out []byte) {
	if n := slices.IndexFunc(d.batch.members[d.index+1:], func(m batchMember) bool {
		return m.driver == d.Driver
	}); n >= 0 {
		defer d.batch.driveSequentially(d.index + 1 + n) // Deferred so that the next call starts even after a panic.
	}
	d.Driver.Done(ticket, out)
}

// driveSequentially runs one client's calls from the batch individually and in order, starting with call i.
func (inst *instance) driveSequentially(i int) {
	m, call := inst.members[i], &inst.calls.Calls[i]
	m.driver.Post(func() { inst.coords.Drive(&sequentialDriver{m.driver, inst, i}, m.ticket, call, m.driver.Post) })
}
