package coordinator

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/txn"
)

// setUnreachable makes the other nodes appear to have been unreachable for millis milliseconds. Zero makes them
// reachable.
func (p *fakePeers) setUnreachable(millis int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.partitioned, p.unreachableMillis = millis > 0, millis
}

// startTicking ticks the fixture's sagas until the test ends.
func (f *fixture) startTicking() {
	stop, stopped := make(chan struct{}), make(chan struct{})
	f.t.Cleanup(func() { close(stop); <-stopped })
	go func() {
		defer close(stopped)
		for now := time.Now().UnixMilli(); ; now += txn.TickMillis {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
			}
			f.sagas.Tick(now)
			f.onShard(localShard, func(e *engine.Engine) { e.Tick(now) })
		}
	}()
}

func (f *fixture) waitFor(description string, cond func() bool) {
	f.t.Helper()
	for end := time.Now().Add(waitTimeout); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			f.t.Fatal("timed out waiting for", description)
		}
	}
}

// remoteSet returns the first round of a saga on node 2, which sets a key on this node.
func (f *fixture) remoteSet(value string) *engine.SagaRequest {
	call := f.call([]string{"SET", f.keyOnShard(localShard), value})
	return &engine.SagaRequest{
		Kind: engine.RequestRun, Saga: sagaOf(2, 1), Attempt: 1, Round: 1, Proto: 2, Now: f.now,
		Work: []engine.Work{
			{Shard: localShard, Epoch: 1, Steps: []engine.SagaStep{{Cmd: call.Cmd, Key: 1, Args: call.Args}}},
		},
	}
}

// exchange passes a request from another node to this one. It returns the kind of the response, which is sent through p
// if the shard was busy.
func (f *fixture) exchange(p *fakePeers, req *engine.SagaRequest) engine.ResponseKind {
	f.t.Helper()
	p.mu.Lock()
	earlier := len(p.responses)
	p.mu.Unlock()
	defer f.sagas.FinishRequest(req)
	resp := f.sagas.HandleRequest(req)
	f.waitFor("a response", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		if resp == nil && len(p.responses) > earlier {
			resp = p.responses[earlier]
		}
		return resp != nil
	})
	return resp.Kind
}

// commitMessage returns the Commit that the coordinator sends for a request that has been prepared.
func commitMessage(run *engine.SagaRequest) *txn.Message {
	return &txn.Message{
		Kind: txn.Commit, Home: txn.ShardEpoch{Shard: run.Txn.Home, Epoch: run.Txn.Epoch}, Txn: run.Txn,
		Saga: uint64(run.Saga), Shards: run.Participants,
	}
}

// getLocal reads the fixture's local key through a saga.
func (f *fixture) getLocal() string {
	return f.submit(f.call([]string{"MGET", f.keyOnShard(localShard)}))
}

// A prepared shard that cannot reach the home neither commits nor aborts. Its key is unavailable until the home reports
// the outcome.
func TestPartitionIsNotAnOutcome(t *testing.T) {
	for _, committed := range []bool{true, false} {
		f, p := newPeerFixture(t)
		run := f.remoteSet("1")
		run.Txn = txn.ID{Home: remoteShard, Epoch: 1, Seq: 1}
		run.Participants = []txn.ShardEpoch{{Shard: localShard, Epoch: 1}}
		if got := f.exchange(p, run); got != engine.ResponseRan {
			t.Fatalf("the vote is response %d", got)
		}
		p.setUnreachable(connectTimeoutMillis)
		f.startTicking()
		if got := f.getLocal(); got != "-"+string(saga.ErrDown) {
			t.Fatalf("MGET during the partition: %s", got)
		}
		p.setUnreachable(0)
		outcome, want := commitMessage(run), "*1 $1 1"
		if !committed {
			outcome.Kind, outcome.Saga, want = txn.Status, 0, "*1 $-1"
			outcome.Progress.Next = txn.ID{Home: remoteShard, Epoch: 1, Seq: 2}
		}
		f.sagas.HandleMessage(outcome, f.now)
		if got := f.getLocal(); got != want {
			t.Errorf("committed = %v: MGET: %s, want %s", committed, got, want)
		}
	}
}

// If a node is partitioned after it was asked to prepare, a home on this node aborts the transaction and its key stays
// available. The outcome is unknown to the client, because the home has neither a replica nor a disk.
func TestPartitionAfterPrepare(t *testing.T) {
	tr := newTranscript(t)
	tr.mset()
	tr.expect("Prepare to node 2")
	tr.peers.setUnreachable(connectTimeoutMillis)
	tr.tick(2)
	tr.expectEnd("-" + string(saga.ErrUnknown))
	if got := tr.getLocal(); got != "*1 $-1" {
		t.Errorf("MGET: %s", got)
	}
}

// A saga whose requests never left this node certainly had no effect. Its keys are unlocked while it waits for a
// connection.
func TestPartitionBeforeSagaHasNoEffect(t *testing.T) {
	tr := newTranscript(t)
	tr.peers.setUnreachable(1)
	tr.mset()
	tr.tick(2)
	tr.await("the key to be unlocked", func() (unlocked bool) {
		tr.onShard(localShard, func(e *engine.Engine) { unlocked = !e.AnyLocked() })
		return unlocked
	})
	tr.expectNoReply()
	tr.peers.setUnreachable(connectTimeoutMillis)
	tr.await("the reply", func() bool { tr.tick(1); return tr.loop.done })
	tr.expectEnd("-" + string(saga.ErrDown))
	if got := tr.getLocal(); got != "*1 $-1" {
		t.Errorf("MGET: %s", got)
	}
}

// A key that was offered to a blocked client on a partitioned node is unlocked for other clients, and the offer is
// repeated later.
func TestOfferSurvivesPartition(t *testing.T) {
	f, p := newPeerFixture(t)
	name := f.keyOnShard(localShard)
	f.onShard(localShard, func(e *engine.Engine) {
		var k keyspace.Key
		e.KS.Key(&k, 0, []byte(name))
		e.AddWaiter(&k, &engine.Waiter{Remote: true, Saga: sagaOf(2, 1), Kind: keyspace.List})
	})
	p.setUnreachable(connectTimeoutMillis)
	f.runSingleKey("RPUSH", name, "x")
	f.startTicking()
	if got := f.submit(f.call([]string{"LMPOP", "1", name, "LEFT"})); !strings.HasSuffix(got, "$1 x") {
		t.Errorf("LMPOP: %s", got)
	}
	p.setUnreachable(0)
	f.waitFor("the offer", func() bool { return len(p.drain()) > 0 })
}

// A node that has lost its lease may hold stale data. It must not combine that data with current data from another
// node, even before Fence is called.
func TestCrossNodeReadsNeedLease(t *testing.T) {
	f, p := newPeerFixture(t)
	var fenced atomic.Bool
	f.sagas.env.Liveness.Fenced = fenced.Load
	for _, want := range []string{"*2 $-1 $-1", "-" + string(saga.ErrDown)} {
		call, replied :=
			f.call([]string{"MGET", f.keyOnShard(localShard), f.keyOnShard(remoteShard)}), make(chan string, 1)
		call.Now = time.Now().UnixMilli()
		f.sagas.Submit(nil, call, func() { replied <- flattenReply(call.Out.Buf) })
		f.waitFor("the reply", func() bool {
			for _, req := range p.sent() {
				resp := &engine.SagaResponse{
					Kind: engine.ResponseRan, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round, From: 2,
				}
				if req.Kind == engine.RequestAbort {
					resp.Kind = engine.ResponseAborted
				} else if len(req.Work) > 0 {
					resp.Out, resp.Ends = []byte("$-1\r\n"), []int{5}
				}
				f.sagas.HandleResponse(resp)
			}
			return len(replied) > 0
		})
		if got := <-replied; got != want {
			t.Errorf("MGET: %s, want %s", got, want)
		}
		fenced.Store(true)
	}
}

// A flush whose outcome is unknown may have deleted the keys, so it must be reported too.
func TestFlushWithUnknownOutcomeIsReported(t *testing.T) {
	tr := newTranscript(t)
	tr.changeTopology(func(topo *topology.Topology) {
		topo.Assignments[downShard] = topology.Assignment{Primary: 2, Epoch: 2}
		topo.Assignments[unassignedShard] = topology.Assignment{Primary: 2, Epoch: 2}
	})
	var unknown []bool
	tr.node.Env.BeginFlush = func(*saga.Call, time.Time) saga.FlushReporter {
		return func(_ *saga.Flushes, outcomeUnknown bool) { unknown = append(unknown, outcomeUnknown) }
	}
	tr.start("FLUSHALL")
	tr.expect("Run to node 2")
	tr.respond("Run", 2, engine.ResponseRan)
	tr.expect("Prepare to node 2")
	tr.peers.setUnreachable(connectTimeoutMillis)
	tr.tick(2)
	tr.expectEnd("-" + string(saga.ErrUnknown))
	if len(unknown) != 1 || !unknown[0] {
		t.Errorf("the reports have outcomeUnknown = %v", unknown)
	}
}
