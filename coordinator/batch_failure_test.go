package coordinator

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// newBatchFixture returns a peer fixture whose nodes are all up, and a loop that is running a batch of two calls. Both
// calls need a shard on node 2.
func newBatchFixture(t *testing.T) (*fixture, *fakePeers, *loop) {
	t.Helper()
	f, p := newPeerFixture(t)
	topo := *f.node.Env.Topology.Load()
	topo.Epoch, topo.Members = topo.Epoch+1, slices.Clone(topo.Members)
	topo.Members[2].State = topology.Up
	f.node.Shards.Apply(&topo, nil)
	l := &loop{posted: make(chan func(), 1024)}
	batcher := f.newBatcher(2)
	for ticket := range uint64(2) {
		if !batcher.Add(l, ticket, f.call([]string{"MGET", f.keyOnShard(localShard), f.keyOnShard(remoteShard)})) {
			t.Fatal("the call was not batched")
		}
	}
	batcher.StartReady(f.now)
	if messages := p.drain(); !slices.Equal(messages, []string{"Run to node 2"}) {
		t.Fatalf("sent %q", messages)
	}
	return f, p, l
}

// runPosted runs the functions that were posted to the loop.
func (l *loop) runPosted() {
	for len(l.posted) > 0 {
		(<-l.posted)()
	}
}

// The calls of a failed batch are retried individually, because a single call may have caused the failure.
func TestFailedBatchIsRetriedIndividually(t *testing.T) {
	f, p, l := newBatchFixture(t)
	f.sagas.HandleResponse(&engine.SagaResponse{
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
	f, p, l := newBatchFixture(t)
	f.sagas.Fence()
	l.runPosted()
	if !l.done || !saga.HadNoEffect(l.out) {
		t.Errorf("replied %q", l.out)
	}
	if messages := p.drain(); !slices.Equal(messages, []string{"Abort to node 2"}) {
		t.Errorf("sent %q", messages)
	}
}

// TestBatchingWithDeadMember checks that when a member is down, only the calls that need its shards are excluded from
// batching.
func TestBatchingWithDeadMember(t *testing.T) {
	f, _ := newPeerFixture(t)
	l, batcher := &loop{posted: make(chan func(), 1024)}, f.sagas.NewBatcher()
	batched := func(shard int) bool {
		return batcher.Add(l, 0, f.call([]string{"MSET", f.keyOnShard(localShard), "1", f.keyOnShard(shard), "2"}))
	}
	if !batched(remoteShard) {
		t.Error("a call that needs only available shards was not batched")
	}
	if batched(downShard) {
		t.Error("a call that needs an unavailable shard was batched")
	}
	topo := *f.node.Env.Topology.Load()
	topo.Epoch, topo.Assignments = topo.Epoch+1, slices.Clone(topo.Assignments)
	topo.Assignments[downShard] = topology.Assignment{Primary: 2, Epoch: 2}
	f.node.Shards.Apply(&topo, nil)
	if !batched(downShard) {
		t.Error("a call was not batched after its shard failed over")
	}
}
