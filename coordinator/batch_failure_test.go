package coordinator

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// newBatchFixture returns a peer fixture whose nodes are all up, and a loop that is running a batch of two calls that
// need a shard of node 2.
func newBatchFixture(t *testing.T) (*fixture, *fakePeers, *loop) {
	t.Helper()
	r, p := newPeerFixture(t)
	topo := *r.node.Env.Topology.Load()
	topo.Epoch, topo.Members = topo.Epoch+1, slices.Clone(topo.Members)
	topo.Members[2].State = topology.Up
	r.node.ApplyTopology(&topo, nil)
	l := &loop{posted: make(chan func(), 1024)}
	batch := r.sagas.NewBatcher()
	batch.queues[planReads].maxCalls = 2
	for ticket := range uint64(2) {
		if !batch.Add(l, ticket, r.call([]string{"MGET", r.keyOnShard(localShard), r.keyOnShard(remoteShard)})) {
			t.Fatal("the call was not batched")
		}
	}
	batch.StartReady(r.now)
	if messages := p.drain(); !slices.Equal(messages, []string{"request 0 to node 2"}) {
		t.Fatalf("sent %q", messages)
	}
	return r, p, l
}

// runPosted runs the functions that were posted to the loop.
func (l *loop) runPosted() {
	for len(l.posted) > 0 {
		(<-l.posted)()
	}
}

// The calls of a failed batch are retried individually, because only one of them may be at fault.
func TestFailedBatchIsRetriedIndividually(t *testing.T) {
	r, p, l := newBatchFixture(t)
	r.sagas.HandleResponse(&engine.SagaResponse{
		Kind: engine.ResponseFailed, Saga: p.requests[0].Saga, From: 2, Attempt: p.requests[0].Attempt, Round: 1,
	})
	l.runPosted()
	requests := slices.DeleteFunc(p.requests[1:], func(req *engine.SagaRequest) bool {
		return req.Kind != engine.RequestRun
	})
	if l.done || len(requests) != 2 || len(requests[0].Work[0].Steps) != 1 || len(requests[1].Work[0].Steps) != 1 {
		t.Errorf("replied %q, sent %v", l.out, requests)
	}
}

// A batch that fails because its node is fenced is not retried.
func TestFencedBatchIsNotRetried(t *testing.T) {
	r, p, l := newBatchFixture(t)
	r.sagas.Fence()
	l.runPosted()
	if !l.done || !saga.HadNoEffect(l.out) {
		t.Errorf("replied %q", l.out)
	}
	if messages := p.drain(); !slices.Equal(messages, []string{"request 2 to node 2"}) {
		t.Errorf("sent %q", messages)
	}
}

// TestBatchingWithDeadMember checks that a member that is down excludes only the calls that need one of its shards.
func TestBatchingWithDeadMember(t *testing.T) {
	r, _ := newPeerFixture(t)
	l, batch := &loop{posted: make(chan func(), 1024)}, r.sagas.NewBatcher()
	batched := func(shard int) bool {
		return batch.Add(l, 0, r.call([]string{"MSET", r.keyOnShard(localShard), "1", r.keyOnShard(shard), "2"}))
	}
	if !batched(remoteShard) {
		t.Error("a call that needs only available shards is not batched")
	}
	if batched(downShard) {
		t.Error("a call that needs an unavailable shard is batched")
	}
	topo := *r.node.Env.Topology.Load()
	topo.Epoch, topo.Assignments = topo.Epoch+1, slices.Clone(topo.Assignments)
	topo.Assignments[downShard] = topology.Assignment{Primary: 2, Epoch: 2}
	if r.node.ApplyTopology(&topo, nil); !batched(downShard) {
		t.Error("a call is not batched after its shard has failed over")
	}
}
