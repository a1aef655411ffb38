package batch

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Client is the sender of a call.
type Client interface {
	comparable
	// Done receives the reply to the call with the given ticket. The slice out is valid only until Done returns.
	Done(ticket uint64, out []byte)
}

// Host runs a Batcher's sagas. Its methods are called on the Batcher's event loop, and must not block.
type Host[C Client] interface {
	// NewSaga returns the Saga that runs b, now and whenever b is reused.
	NewSaga(b *Batch[C]) Saga
	// RunAlone runs a call as a saga of its own, starting in a later iteration of the loop. If then is not nil, it is
	// called after the client has received the reply.
	RunAlone(client C, ticket uint64, call *saga.Call, then func())
	// Unavailable reports whether another member is down, suspected to be down, or partitioned from this node.
	Unavailable(m *topology.Member) bool
	// Committed returns the commit position of the node's log.
	Committed() uint64
}

// Saga executes a batch.
type Saga interface {
	// Start runs the batch's Call. The saga then calls one of the batch's methods Reply, Fail and Split, and finally
	// End. It may do so before Start returns.
	Start()
	// WaitsForLocks reports whether the saga is waiting for another saga's locks, and Contended whether it is in
	// conflict with another saga in any way.
	WaitsForLocks() bool
	Contended() bool
	// Wounds returns how often the saga has been aborted in favour of an older one.
	Wounds() int
}

// Batcher collects the calls of one event loop. It must be used only on that loop's goroutine.
type Batcher[C Client] struct {
	env    *saga.Env
	host   Host[C]
	queues [numKinds]queue[C]
	free   []*Batch[C]

	lastHash    uint64 // the argument hash of the most recent repeatable call
	unbatchable unbatchableScripts
	shards      shardAvailability
}

// New returns an empty Batcher. The first batch of each kind holds at most initialCalls calls. After that, the limit
// follows the size of the replies; see MaxCalls.
func New[C Client](env *saga.Env, host Host[C], initialCalls int) *Batcher[C] {
	b := &Batcher[C]{env: env, host: host, shards: shardAvailability{unavailable: host.Unavailable}}
	for k := range numKinds {
		b.queues[k] = queue[C]{kind: k, maxCalls: initialCalls, committed: host.Committed}
	}
	return b
}

// Add adds a copy of the call to a batch, which StartReady starts later. If the call cannot be batched, Add does
// nothing and returns false.
func (b *Batcher[C]) Add(client C, ticket uint64, call *saga.Call) bool {
	k := b.kindOf(call)
	if k == unbatched || argBytes(call) > MaxCallBytes || call.Limits == engine.Probation ||
		!b.shards.allows(b.env.Topology.Load(), call) {
		return false
	}
	q := &b.queues[k]
	if q.collecting != nil && !q.collecting.fits(call) {
		q.full, q.collecting = append(q.full, q.collecting), nil
	}
	if q.collecting == nil {
		q.collecting = b.newBatch(q, call)
	}
	q.collecting.add(member[C]{client, ticket}, call)
	return true
}

// Pending reports whether any batch is waiting for StartReady or Reject.
func (b *Batcher[C]) Pending() bool {
	for k := range b.queues {
		if b.queues[k].collecting != nil {
			return true
		}
	}
	return false
}

// StartReady starts the batches that are ready to run. It must be called at the end of each event loop iteration, and
// at least every MaxDelayMillis while Pending reports true. now is in Unix milliseconds.
func (b *Batcher[C]) StartReady(now int64) {
	for k := range b.queues {
		b.queues[k].startReady(now)
	}
}

// Reject replies with an error to all calls that have not started. It is called when the node is no longer allowed to
// serve clients.
func (b *Batcher[C]) Reject(reason reply.Error) {
	for k := range b.queues {
		for _, batch := range b.queues[k].takeAll() {
			batch.out.Error(reason)
			batch.Fail(batch.out.Buf)
		}
	}
}

const (
	// maxFreeBatches is how many finished batches are kept for reuse, and maxFreeBytes limits the memory that each may
	// hold.
	maxFreeBatches = 8
	maxFreeBytes   = 2 << 20
)

// newBatch returns an empty batch for the queue, which is set up for the given call.
func (b *Batcher[C]) newBatch(q *queue[C], call *saga.Call) *Batch[C] {
	var batch *Batch[C]
	if n := len(b.free); n > 0 {
		batch, b.free = b.free[n-1], b.free[:n-1]
	} else {
		batch = &Batch[C]{batcher: b}
		batch.saga = b.host.NewSaga(batch)
	}
	batch.open(q, call)
	return batch
}
