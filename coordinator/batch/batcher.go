package batch

import (
	"slices"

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
	// Start runs the batch's Call. The saga then calls one of the batch's methods Reply, Fail, Reject and Split,
	// and finally End. It may do so before Start returns.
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
	hot    hotKeys[C]
	free   []*Batch[C]

	lastHash    uint64 // the argument hash of the most recent repeatable call
	unbatchable unbatchableScripts
	shards      shardAvailability
}

// New returns an empty Batcher. The first batch of each kind holds at most initialCalls calls. After that, the limit
// follows the size of the replies; see MaxCalls.
func New[C Client](env *saga.Env, host Host[C], initialCalls int) *Batcher[C] {
	b := &Batcher[C]{env: env, host: host, shards: shardAvailability{env: env, unavailable: host.Unavailable}}
	b.hot.samples = map[uint64]keySample[C]{}
	for k := range numKinds {
		b.queues[k] = queue[C]{kind: k, maxCalls: initialCalls, committed: host.Committed}
	}
	return b
}

// Add adds a copy of the call to a batch, which StartReady starts later. If the call cannot be batched, Add does
// nothing and returns false.
func (b *Batcher[C]) Add(client C, ticket uint64, call *saga.Call) bool {
	k := b.kindOf(call)
	if k == unbatched || !b.accepts(call) || call.Delegation != nil && !k.formsGroups() {
		return false
	}
	q := &b.queues[k]
	if g := b.hot.groupOf(k, call); g != nil {
		q = &g.queue
	}
	if q.collecting != nil && !q.collecting.fits(call) {
		q.full, q.collecting = append(q.full, q.collecting), nil
	}
	if q.collecting == nil {
		q.collecting = b.newBatch(q, call)
	}
	q.collecting.add(member[C]{client, ticket}, call)
	return true
}

// accepts reports whether the call can share a batch without endangering the others.
func (b *Batcher[C]) accepts(call *saga.Call) bool {
	return argBytes(call) <= MaxCallBytes && call.Limits != engine.Probation && b.shards.allows(call)
}

// HotKey reports whether Add would put the call in a group, and returns the key that the group uses most. If all nodes
// send such calls to the owner of that key, they share its batches instead of waiting for each other's. b may be nil.
func (b *Batcher[C]) HotKey(call *saga.Call) (key []byte, ok bool) {
	if b == nil || len(b.hot.groups) == 0 || !b.accepts(call) {
		return nil, false
	}
	if g := b.hot.groupOf(b.groupKind(call), call); g != nil {
		return g.hottest, g.hottest != nil
	}
	return nil, false
}

// allQueues yields the queue of each kind, and then that of each group.
func (b *Batcher[C]) allQueues(yield func(*queue[C]) bool) {
	for k := range b.queues {
		if !yield(&b.queues[k]) {
			return
		}
	}
	for i := 0; i < len(b.hot.groups); i++ { // A batch that ends at once may change the groups.
		if !yield(&b.hot.groups[i].queue) {
			return
		}
	}
}

// Pending reports whether any batch is waiting for StartReady or Reject.
func (b *Batcher[C]) Pending() bool {
	for q := range b.allQueues {
		if q.collecting != nil {
			return true
		}
	}
	return false
}

// StartReady starts the batches that are ready to run. It must be called at the end of each event loop iteration, and
// at least every MaxDelayMillis while Pending reports true. now is in Unix milliseconds.
func (b *Batcher[C]) StartReady(now int64) {
	for q := range b.allQueues {
		q.startReady(now)
	}
}

// Reject replies with an error to all calls that have not started. It is called when the node is no longer allowed to
// serve clients.
func (b *Batcher[C]) Reject(reason reply.Error) {
	for q := range b.allQueues {
		for _, batch := range q.takeAll() {
			batch.out.Error(reason)
			batch.Reject(batch.out.Buf)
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
		batch = b.free[n-1]
		b.free = slices.Delete(b.free, n-1, n)
	} else {
		batch = &Batch[C]{batcher: b}
		batch.saga = b.host.NewSaga(batch)
	}
	batch.open(q, call)
	return batch
}
