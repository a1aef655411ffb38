package coordinator

import (
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
)

// fakePeers stands in for the other nodes. It records the messages sent to them and can simulate a partition.
type fakePeers struct {
	mu                sync.Mutex
	partitioned       bool
	suspected         bool
	unreachableMillis int64
	messages          []string
	requests          []*engine.SagaRequest
	responses         []*engine.SagaResponse
	latest            map[string]*engine.SagaRequest // the last request with each description
}

func (p *fakePeers) record(format string, args ...any) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.partitioned {
		return false
	}
	p.messages = append(p.messages, fmt.Sprintf(format, args...))
	return true
}

var requestNames = map[engine.RequestKind]string{
	engine.RequestRun: "Run", engine.RequestProbe: "Probe", engine.RequestCommit: "Commit",
	engine.RequestAbort: "Abort", engine.RequestCoordinatorGone: "CoordinatorGone",
	engine.RequestDecline: "Decline", engine.RequestBegin: "Begin", engine.RequestKeepPending: "KeepPending",
	engine.RequestCancel: "Cancel", engine.RequestDecide: "Decide", engine.RequestKeepLocks: "KeepLocks",
}

// SendRequest describes a RequestRun that asks for votes as "Prepare".
func (p *fakePeers) SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	name := requestNames[req.Kind]
	if req.Kind == engine.RequestRun && !req.Txn.IsZero() {
		name = "Prepare"
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.partitioned {
		return false
	}
	reqCopy := *req
	reqCopy.Work, reqCopy.Participants = slices.Clone(req.Work), slices.Clone(req.Participants)
	p.requests = append(p.requests, &reqCopy)
	p.messages = append(p.messages, fmt.Sprintf("%s to node %d", name, to))
	if p.latest == nil {
		p.latest = map[string]*engine.SagaRequest{}
	}
	p.latest[p.messages[len(p.messages)-1]] = &reqCopy
	return true
}

func (p *fakePeers) SendResponse(to topology.MemberNumber, resp *engine.SagaResponse) bool {
	if !p.record("response %d of incarnation %d to node %d", resp.Kind, resp.From, to) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.responses = append(p.responses, resp.Clone())
	return true
}

func (p *fakePeers) SendMessage(to topology.MemberNumber, m *txn.Message) bool {
	return p.record("%v message to node %d", m.Kind, to)
}

func (p *fakePeers) RemoveWaiter(to topology.MemberNumber, shard, db int, key []byte, id engine.SagaID) bool {
	return p.record("remove waiter of %s in db %d for saga %d at shard %d of node %d", key, db, id, shard, to)
}

func (p *fakePeers) Unwatch(to topology.MemberNumber, shard, db int, key []byte, version uint64) bool {
	return p.record("unwatch %s@%d in db %d at shard %d of node %d", key, version, db, shard, to)
}

func (p *fakePeers) Suspected(topology.MemberNumber) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.suspected
}

func (p *fakePeers) Reachable(topology.MemberNumber) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.partitioned
}

func (p *fakePeers) UnreachableMillis(topology.MemberNumber) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unreachableMillis
}

// drain returns the descriptions of the messages sent since the last call.
func (p *fakePeers) drain() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	messages := p.messages
	p.messages = nil
	return messages
}

// The shards of a peer fixture. Their primaries are, in order: this node, node 2 (up), node 3 (down), and none.
const (
	localShard = iota
	remoteShard
	downShard
	unassignedShard
	peerShards
)

func newPeerFixture(t *testing.T) (*fixture, *fakePeers) {
	t.Helper()
	f, p := newFixture(t, peerShards), &fakePeers{}
	f.sagas.SetPeers(p)
	topo := &topology.Topology{
		Slots: topology.EvenSlots(peerShards), Epoch: 2, ClusterID: "some", Self: 1,
		Members: []topology.Member{{Number: 1, IncarnationID: 1}, {Number: 2, IncarnationID: 2},
			{Number: 3, IncarnationID: 3, Status: topology.Status{State: topology.Down}}},
		Assignments: []topology.Assignment{localShard: {Primary: 1, Epoch: 1}, remoteShard: {Primary: 2, Epoch: 1},
			downShard: {Primary: 3, Epoch: 1}, unassignedShard: {}},
	}
	f.node.Shards.Apply(topo, nil)
	for i := range f.node.Shards.All() {
		f.onShard(i, func(*engine.Engine) {})
	}
	return f, p
}

// keyOnShard returns a key that belongs to the given shard.
func (f *fixture) keyOnShard(index int) string {
	for i := 0; ; i++ {
		if k := fmt.Sprint("name", i); f.node.Env.Topology.Load().Shard(slot.Of([]byte(k))) == index {
			return k
		}
	}
}

// registerSaga registers a live saga on this node and returns a channel that delivers the saga's messages.
func (f *fixture) registerSaga(id engine.SagaID) chan any {
	received := make(chan any, 100)
	inst := &instance{coords: f.sagas, id: id, sendToActor: func(message any) { received <- message }}
	f.sagas.register(inst)
	f.t.Cleanup(func() { inst.unregister() })
	return received
}

// sagaOf returns the ID of a saga on a node whose incarnation ID equals its member number.
func sagaOf(node topology.MemberNumber, n int) engine.SagaID {
	return engine.SagaID(n<<14 | int(node))
}

// Requests are routed to their node's incarnation. If a request cannot be delivered, the saga gets a response
// that says why.
func TestRequestRouting(t *testing.T) {
	f, p := newPeerFixture(t)
	now := time.Now().UnixMilli()
	request := func(to topology.MemberNumber, process topology.IncarnationID) *engine.SagaResponse {
		return f.sagas.sendRequest(nil, to, process,
			&engine.SagaRequest{Kind: engine.RequestAbort, Saga: sagaOf(1, 1), Attempt: 3, Now: now})
	}
	for _, c := range []struct {
		to      topology.MemberNumber
		process topology.IncarnationID
		want    engine.ResponseKind
	}{{1, 1, engine.ResponseAborted}, {3, 3, engine.ResponseDown}, {0, 0, engine.ResponseLost},
		{2, 1 << 13, engine.ResponseLost}} {
		if resp := request(c.to, c.process); resp == nil || resp.Kind != c.want {
			t.Errorf("node %d, incarnation %d: %+v", c.to, c.process, resp)
		}
	}
	if messages := p.drain(); len(messages) > 0 {
		t.Errorf("sent %q", messages)
	}
	if resp := request(2, 2); resp != nil {
		t.Errorf("got response %+v", resp)
	}
	if messages := p.drain(); !slices.Equal(messages, []string{"Abort to node 2"}) {
		t.Errorf("sent %q", messages)
	}
	p.partitioned = true
	if resp := request(2, 2); resp == nil || resp.Kind != engine.ResponseUnsent { // A connection is expected soon.
		t.Errorf("got immediate response %+v", resp)
	}
	p.suspected = true
	if resp := request(2, 2); resp == nil || resp.Kind != engine.ResponseUnreachable {
		t.Errorf("suspected node: %+v", resp)
	}
	p.suspected = false
	now -= connectTimeoutMillis + 1000
	if resp := request(2, 2); resp == nil || resp.Kind != engine.ResponseUnreachable {
		t.Errorf("node unreachable past the connect timeout: %+v", resp)
	}
	p.unreachableMillis = connectTimeoutMillis
	if resp := request(2, 2); resp == nil || resp.Kind != engine.ResponsePartitioned {
		t.Errorf("partitioned node: %+v", resp)
	}
}

// The responses of the dispatcher are routed to the coordinator's node.
func TestResponseRouting(t *testing.T) {
	f, p := newPeerFixture(t)
	received := f.registerSaga(sagaOf(1, 1))
	f.sagas.Respond(&engine.SagaResponse{Kind: engine.ResponseRan, Saga: sagaOf(1, 1)})
	if resp := (<-received).(*engine.SagaResponse); resp.Kind != engine.ResponseRan || resp.From != 1 {
		t.Errorf("got %+v", resp)
	}
	for _, node := range []topology.MemberNumber{2, 3, 4} { // up, down and unknown
		f.sagas.Respond(&engine.SagaResponse{Kind: engine.ResponseRan, Saga: sagaOf(node, 1)})
	}
	if messages := p.drain(); !slices.Equal(messages, []string{"response 0 of incarnation 1 to node 2"}) {
		t.Errorf("sent %q", messages)
	}
}

// sent returns the requests that this node's coordinators have sent since the last call.
func (p *fakePeers) sent() []*engine.SagaRequest {
	p.mu.Lock()
	defer p.mu.Unlock()
	requests := p.requests
	p.requests = nil
	return requests
}

// A node is told to release the unprepared branches of an ended saga. It is never told to abort, because the
// saga may have committed. It is told to hold the locks of a live saga.
func TestOrphanedBranches(t *testing.T) {
	f, p := newPeerFixture(t)
	ended, live := sagaOf(1, 1), sagaOf(1, 2)
	f.registerSaga(live)
	for _, c := range []struct {
		resp engine.SagaResponse
		want []string
	}{
		{engine.SagaResponse{Kind: engine.ResponseRan, Attempt: 2, Saga: ended}, nil},
		{engine.SagaResponse{Kind: engine.ResponseAborted, Attempt: 2, Saga: ended}, nil},
		{
			engine.SagaResponse{Kind: engine.ResponseIdle, Attempt: 2, Saga: ended},
			[]string{"CoordinatorGone to node 2"},
		},
		{
			engine.SagaResponse{Kind: engine.ResponseWound, Attempt: 2, Saga: ended},
			[]string{"CoordinatorGone to node 2"},
		},
		{engine.SagaResponse{Kind: engine.ResponseKeyOffered, Shard: remoteShard, Saga: ended},
			[]string{"Decline to node 2"}},
		{engine.SagaResponse{Kind: engine.ResponseIdle, Attempt: 2, Saga: live}, []string{"KeepLocks to node 2"}},
	} {
		c.resp.From = 2
		f.sagas.HandleResponse(&c.resp)
		if got := p.drain(); !slices.Equal(got, c.want) {
			t.Errorf("after response %d: sent %q, want %q", c.resp.Kind, got, c.want)
		}
		for _, req := range p.sent() {
			if req.Saga != c.resp.Saga || req.Attempt != c.resp.Attempt {
				t.Errorf("after response %d: sent %+v", c.resp.Kind, req)
			}
		}
	}
}

// A call that is blocked on several nodes is served by the first node to offer a key. Later offers are declined, as are
// all offers once the call is no longer blocked.
func TestWaitersAreWokenOnce(t *testing.T) {
	f, p := newPeerFixture(t)
	for _, removed := range []bool{false, true} {
		id := sagaOf(1, 1)
		var claimed atomic.Bool
		var handoffs []string
		w := &engine.Waiter{
			Saga: id, Claim: func() bool { return claimed.CompareAndSwap(false, true) },
			Handoff: func(db int, key []byte) {
				handoffs = append(handoffs, fmt.Sprint(db, string(key)))
			},
		}
		f.sagas.RegisterWaiter(w)
		if removed {
			f.sagas.RemoveWaiter(w, 3, [][]byte{[]byte(f.keyOnShard(remoteShard)), []byte(f.keyOnShard(localShard))})
			want := fmt.Sprintf("remove waiter of %s in db 3 for saga %d at shard 1 of node 2",
				f.keyOnShard(remoteShard), id)
			if messages := p.drain(); !slices.Equal(messages, []string{want}) {
				t.Errorf("sent %q, want %q", messages, want)
			}
		}
		f.sagas.HandleResponse(&engine.SagaResponse{
			Kind: engine.ResponseKeyOffered, Saga: id, From: 2, Shard: remoteShard, DB: 3, Key: []byte("k"),
		})
		first := p.sent()
		f.sagas.HandleResponse(&engine.SagaResponse{
			Kind: engine.ResponseKeyOffered, Saga: id, From: 2, Shard: remoteShard, DB: 3, Key: []byte("l"),
		})
		second := p.sent()
		if !removed && (!slices.Equal(handoffs, []string{fmt.Sprint(3, "k")}) || len(first) != 0) {
			t.Errorf("handed off %q, sent %+v", handoffs, first)
		}
		if removed && (len(handoffs) != 0 || len(first) != 1 || first[0].Kind != engine.RequestDecline) {
			t.Errorf("after removal: handed off %q, sent %+v", handoffs, first)
		}
		if len(second) != 1 || second[0].Kind != engine.RequestDecline {
			t.Errorf("the second offer was answered with %+v", second)
		}
		p.drain()
	}
}

// Waiters and watches are removed directly on local shards, and by a message on other nodes. They are left in place on
// an unreachable node.
func TestRemoveWaiterAndUnwatch(t *testing.T) {
	f, p := newPeerFixture(t)
	name, remoteKey := f.keyOnShard(localShard), f.keyOnShard(remoteShard)
	w := &engine.Waiter{Saga: sagaOf(1, 1)}
	f.onShard(localShard, func(e *engine.Engine) {
		var k keyspace.Key
		e.KS.Key(&k, 2, []byte(name))
		e.AddWaiter(&k, w)
	})
	f.sagas.RegisterWaiter(w)
	f.sagas.RemoveWaiter(w, 2, [][]byte{[]byte(name), []byte(remoteKey)})
	f.runSingleKey("GET", name) // This runs after the earlier messages to the shard.
	f.onShard(localShard, func(e *engine.Engine) {
		if n := e.BlockedKeyCount(); n != 0 {
			t.Errorf("%d keys still have waiters", n)
		}
	})
	if call := f.call([]string{"MGET", name}); f.inline(call) == "" {
		t.Fatal("no reply")
	}
	watch := &saga.Call{Cmd: f.node.Env.Table.Find(saga.WatchName), Args: toArgs([]string{"WATCH", name}), Now: f.now,
		Out: f.call([]string{"MGET", name}).Out}
	for !f.runner.Inline(watch) { // The shard may still be busy.
		runtime.Gosched()
	}
	f.onShard(localShard, func(e *engine.Engine) {
		if e.WatchedKeyCount() != 1 {
			t.Errorf("%d keys are watched", e.WatchedKeyCount())
		}
	})
	p.drain()
	_, versions := reply.Parse(watch.Out.Buf)
	first, _ := reply.Parse(versions)
	f.sagas.Unwatch([]saga.Watch{{Key: []byte(name), Version: first.Int}, {DB: 5, Key: []byte(remoteKey), Version: 7}})
	f.onShard(localShard, func(e *engine.Engine) {
		if e.WatchedKeyCount() != 0 {
			t.Errorf("%d keys are still watched", e.WatchedKeyCount())
		}
	})
	if messages, want := p.drain(),
		fmt.Sprintf("unwatch %s@7 in db 5 at shard 1 of node 2", remoteKey); !slices.Equal(messages, []string{want}) {
		t.Errorf("sent %q, want %q", messages, want)
	}
	p.partitioned = true
	f.sagas.Unwatch([]saga.Watch{{DB: 5, Key: []byte(remoteKey)}})
	f.sagas.RemoveWaiter(w, 2, [][]byte{[]byte(remoteKey)})
}

// When the node is fenced, every live saga is notified.
func TestFence(t *testing.T) {
	f, _ := newPeerFixture(t)
	received := make(chan any, 4)
	for i := range 3 {
		inst := &instance{coords: f.sagas, id: sagaOf(1, i)}
		if i < 2 {
			inst.sendToActor = func(message any) { received <- message }
		} // The third saga has not started.
		f.sagas.mu.Lock()
		f.sagas.live[inst.id] = inst
		f.sagas.mu.Unlock()
		t.Cleanup(func() { inst.unregister() })
	}
	f.sagas.Fence()
	for range 2 {
		if m := <-received; m != any(fencedMsg{}) {
			t.Errorf("got message %v", m)
		}
	}
	if len(received) > 0 {
		t.Error("a saga was notified twice")
	}
}
