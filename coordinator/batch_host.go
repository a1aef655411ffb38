package coordinator

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/batch"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
)

// Batcher combines the calls of one event loop's clients into sagas that the loop drives.
type Batcher = batch.Batcher[Driver]

// NewBatcher returns a Batcher for one event loop. Its first batches have one call each, because nothing is known yet
// about the size of the replies.
func (cs *Coordinators) NewBatcher() *Batcher { return batch.New(cs.env, batchHost{cs}, 1) }

// batchHost implements batch.Host.
type batchHost struct{ coords *Coordinators }

// NewSaga implements batch.Host.
func (h batchHost) NewSaga(b *batch.Batch[Driver]) batch.Saga {
	return &batchSaga{coords: h.coords, batch: b}
}

// RunAlone implements batch.Host.
func (h batchHost) RunAlone(driver Driver, ticket uint64, call *saga.Call, then func()) {
	if then != nil {
		driver = &sequencedDriver{driver, then}
	}
	driver.Post(func() { h.coords.Drive(driver, ticket, call, driver.Post) })
}

// Unavailable implements batch.Host.
func (h batchHost) Unavailable(m *topology.Member) bool {
	peers := h.coords.peers
	return m.State == topology.Down || peers != nil && (peers.Suspected(m.Number) || partitioned(peers, m.Number))
}

// Committed implements batch.Host.
func (h batchHost) Committed() uint64 { return h.coords.env.Log.Committed() }

// sequencedDriver is a Driver that starts its client's next call after a reply.
type sequencedDriver struct {
	Driver
	next func()
}

// Done implements Driver.
func (d *sequencedDriver) Done(ticket uint64, out []byte) {
	defer d.next() // Deferred so that the next call starts even after a panic.
	d.Driver.Done(ticket, out)
}

// batchSaga implements batch.Saga. It keeps its instance from one run of the batch to the next, to reuse the buffers.
type batchSaga struct {
	coords *Coordinators
	batch  *batch.Batch[Driver]
	inst   instance
}

// Start implements batch.Saga.
func (s *batchSaga) Start() {
	inst, call := &s.inst, s.batch.Call()
	inst.coords, inst.id, inst.call = s.coords, s.coords.env.NewID(call.Now), call
	inst.driver, inst.batch = s.batch.FirstClient(), s.batch
	s.coords.launch(inst)
}

// WaitsForLocks implements batch.Saga.
func (s *batchSaga) WaitsForLocks() bool { return s.inst.coordinator.WaitsForLocks() }

// Contended implements batch.Saga.
func (s *batchSaga) Contended() bool { return s.inst.coordinator.Contended() }

// Wounds implements batch.Saga.
func (s *batchSaga) Wounds() int { return s.inst.coordinator.Wounds() }

// replyToBatch passes the saga's reply to its batch. If the saga has failed without any effect, each call is retried by
// itself, because another call may have caused the failure. A node that is fenced must not start new sagas, however.
func (inst *instance) replyToBatch(out []byte) {
	switch {
	case !inst.coordinator.Failed() && !reply.Is(out, errAbandoned):
		inst.batch.Reply(out)
	case saga.HadNoEffect(out) && inst.fenced:
		inst.batch.Reject(out)
	case saga.HadNoEffect(out):
		inst.batch.Split()
	default:
		inst.batch.Fail(out)
	}
}

// endBatch tells the batch that its saga has ended. referenced means that something still refers to the instance.
func (inst *instance) endBatch(referenced bool) {
	b, rt := inst.batch, inst.coords.runtime
	ending := batch.Ending{
		Now: rt.Now(), SpannedNodes: inst.coordinator.SpansNodes(), Waited: inst.coordinator.HasWaited(),
		Reusable: !referenced, Memory: inst.coordinator.Memory(),
	}
	if log := rt.Log(); log != nil && inst.coordinator.UsesTwoPhaseCommit() {
		ending.Position = log.Last()
	}
	if !referenced {
		inst.reset()
	}
	b.End(ending)
}
