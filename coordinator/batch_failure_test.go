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
func newBatchRig(t *testing.T) (*rig, *fakePeers, *loop) {
	t.Helper()
	r, p := newPeerRig(t)
	d := *r.node.Env.Topology.Load()
	d.Epoch, d.Members = d.Epoch+1, slices.Clone(d.Members)
	d.Members[2].State = topology.Up
	r.node.ApplyTopology(&d, nil)
	l := &loop{posted: make(chan func(), 1024)}
	g := r.sagas.NewBatcher()
	g.queues[planReads].maxCalls = 2
	for ticket := range uint64(2) {
		if !g.Add(l, ticket, r.call([]string{"MGET", r.nameAt(localShard), r.nameAt(remoteShard)})) {
			t.Fatal("the call was not batched")
		}
	}
	g.StartReady(r.now)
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
	r, p, l := newBatchRig(t)
	r.sagas.HandleResponse(&engine.SagaResponse{
		Kind: engine.ResponseFailed, Saga: p.requests[0].Saga, From: 2, Attempt: p.requests[0].Attempt, Round: 1,
	})
	l.runPosted()
	requests := slices.DeleteFunc(p.requests[1:], func(o *engine.SagaRequest) bool {
		return o.Kind != engine.RequestRun
	})
	if l.done || len(requests) != 2 || len(requests[0].Work[0].Steps) != 1 || len(requests[1].Work[0].Steps) != 1 {
		t.Errorf("replied %q, sent %v", l.out, requests)
	}
}

// A batch that fails because its node is fenced is not retried.
func TestFencedBatchIsNotRetried(t *testing.T) {
	r, p, l := newBatchRig(t)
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
	r, _ := newPeerRig(t)
	l, g := &loop{posted: make(chan func(), 1024)}, r.sagas.NewBatcher()
	batched := func(shard int) bool {
		return g.Add(l, 0, r.call([]string{"MSET", r.nameAt(localShard), "1", r.nameAt(shard), "2"}))
	}
	if !batched(remoteShard) {
		t.Error("a call that needs only available shards is not batched")
	}
	if batched(downShard) {
		t.Error("a call that needs an unavailable shard is batched")
	}
	d := *r.node.Env.Topology.Load()
	d.Epoch, d.Assignments = d.Epoch+1, slices.Clone(d.Assignments)
	d.Assignments[downShard] = topology.Assignment{Primary: 2, Epoch: 2}
	if r.node.ApplyTopology(&d, nil); !batched(downShard) {
		t.Error("a call is not batched after its shard has failed over")
	}
}
