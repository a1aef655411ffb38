// Package dispatcher executes the requests of saga coordinators, and the messages of the commit protocol, on one node's
// shards. It adds locking to the state machine of package dispatch, and carries out that machine's actions.
package dispatcher

import (
	"sync"
	"time"

	"github.com/troupedb/troupe/coordinator/dispatch"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/txn"
)

// Host gives a Dispatcher access to its node. Its methods must not block.
type Host interface {
	// Do runs a task on a shard of this node. If the shard is busy, it is sent a copy of the task instead (see
	// engine.Task.CloneForSend), and the task's result is engine.Waiting.
	Do(t *engine.Task)
	// Prefetch warms the CPU cache for a prefix of the saga's work, and returns the length of that prefix.
	Prefetch(saga engine.SagaID, work []engine.Work) int
	// Respond sends a response to the coordinator of its saga. The response may be lost.
	Respond(resp *engine.SagaResponse)
	// Log returns the node's log, or nil if there is none or it is disabled.
	Log() *changelog.Log
}

// Dispatcher serves the coordinators of all nodes. It is safe for concurrent use.
type Dispatcher struct {
	host    Host
	stripes [1 << stripeBits]stripe
}

// delivery is the memory that one call of Deliver needs.
type delivery struct {
	task engine.Task
	work []engine.Work // one element for each shard, so at most topology.MaxShards
}

var deliveries = sync.Pool{New: func() any { return new(delivery) }}

// stripeBits gives the number of stripes, which reduce contention between event loops.
const stripeBits = 4

// stripe holds a share of the sagas. Its mutex is never held during a call to the Host, because a shard that finishes a
// task calls back.
type stripe struct {
	host       Host
	onTaskDone func(*engine.Task) // taskDone, bound once because that allocates

	mu    sync.Mutex
	table dispatch.Table
}

// New returns a Dispatcher that has no sagas.
func New(host Host) *Dispatcher {
	d := &Dispatcher{host: host}
	for i := range d.stripes {
		s := &d.stripes[i]
		s.host, s.onTaskDone = host, s.taskDone
	}
	return d
}

func (d *Dispatcher) stripe(id engine.SagaID) *stripe {
	const goldenRatio = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio, which spreads consecutive IDs
	return &d.stripes[uint64(id)*goldenRatio>>(64-stripeBits)]
}

// Handle executes a request. If the response is available immediately, Handle returns it. The caller may use it until
// the saga's next request to this node. Otherwise Handle returns nil, and any response is sent later through the Host.
func (d *Dispatcher) Handle(req *engine.SagaRequest) *engine.SagaResponse {
	return d.handle(req, false)
}

// HandleRemote is Handle for a request from another node. The caller may use the response until it calls Finish, which
// it must do before the response leaves this node, and also if there is none.
func (d *Dispatcher) HandleRemote(req *engine.SagaRequest) *engine.SagaResponse {
	return d.handle(req, true)
}

// Finish ends the caller's use of the response that HandleRemote has returned for req.
func (d *Dispatcher) Finish(req *engine.SagaRequest) {
	if req.Kind == engine.RequestRun { // Other responses share no memory with the table.
		s := d.stripe(req.Saga)
		s.mu.Lock()
		s.table.Return(req)
		s.mu.Unlock()
	}
}

func (d *Dispatcher) handle(req *engine.SagaRequest, remote bool) *engine.SagaResponse {
	if req.Kind == engine.RequestRun {
		d.host.Log().ConfirmRead() // Responses and the replies of sagas wait for the end of the log.
	}
	s := d.stripe(req.Saga)
	s.mu.Lock()
	action := s.table.Step(req)
	if remote && action.Round != nil {
		s.table.Borrow(req)
	}
	s.mu.Unlock()
	return s.perform(&action, req.Now)
}

// Tick handles the sagas whose coordinators are silent. It must be called about every 100 ms, with this node's
// time in Unix milliseconds. elapsed reads a monotonic clock, and failed is txn.Catalog.CoordinatorFailed.
func (d *Dispatcher) Tick(now int64, elapsed func() time.Duration, failed func(saga uint64) bool) {
	for i := range d.stripes {
		s := &d.stripes[i]
		s.mu.Lock()
		actions := s.table.Tick(elapsed(), failed) // An earlier reading could precede a coordinator's latest request.
		s.mu.Unlock()
		for j := range actions {
			s.respond(s.perform(&actions[j], now))
		}
	}
}

// Deliver passes a message of the commit protocol to the shards that it addresses, which must be on this node. For a
// Commit, it appends to acked the shards that have acknowledged it immediately, so that the caller can send one Ack for
// all of them. Deliver does not retain m. now is in Unix milliseconds.
func (d *Dispatcher) Deliver(m *txn.Message, now int64, acked []txn.ShardEpoch) []txn.ShardEpoch {
	mem := deliveries.Get().(*delivery)
	defer deliveries.Put(mem)
	t := &mem.task
	if m.Kind.ToHome() {
		*t = engine.Task{Kind: engine.TaskMessage, Message: m, Now: now, Work: engine.Work{Shard: m.Home.Shard}}
		d.host.Do(t)
		return acked
	}
	mem.work = mem.work[:0]
	for _, to := range m.Shards {
		mem.work = append(mem.work, engine.Work{Shard: to.Shard, Epoch: to.Epoch})
	}
	prefetched := 0
	for i, to := range m.Shards {
		if i == prefetched && m.Saga != 0 {
			prefetched += d.host.Prefetch(engine.SagaID(m.Saga), mem.work[i:])
		}
		*t = engine.Task{Kind: engine.TaskMessage, Message: m, Now: now, Work: mem.work[i]}
		d.host.Do(t)
		if t.Result == engine.Ran {
			acked = append(acked, to)
		}
	}
	if m.Saga != 0 {
		s := d.stripe(engine.SagaID(m.Saga))
		s.mu.Lock()
		action := s.table.Committed(m)
		s.mu.Unlock()
		s.perform(&action, now)
	}
	return acked
}

// Live returns the number of sagas that have not ended on this node.
func (d *Dispatcher) Live() (count int) {
	for i := range d.stripes {
		s := &d.stripes[i]
		s.mu.Lock()
		count += s.table.Len()
		s.mu.Unlock()
	}
	return count
}
