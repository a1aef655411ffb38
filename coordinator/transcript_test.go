package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// transcript runs one call on the test's goroutine and compares what it sends to other nodes with the expected
// messages. The test plays those nodes, and time passes only in tick.
type transcript struct {
	*fixture
	peers  *fakePeers
	loop   *loop
	millis int64    // the coordinator's monotonic clock
	sent   []string // the messages that expect has not consumed yet

	stepsChangeNothing bool // Remote steps report that they did not write.
}

func newTranscript(t *testing.T) *transcript {
	t.Helper()
	f, p := newPeerFixture(t)
	tr := &transcript{fixture: f, peers: p, loop: &loop{posted: make(chan func(), 1024)}, millis: 1}
	f.now = f.node.Env.Clock.UnixMilli() + 2*waitTimeout.Milliseconds() // The call never reaches the connect timeout.
	f.sagas.env.Liveness.Clock = func() int64 { return tr.millis }
	return tr
}

// newRemoteTranscript returns a transcript on a node without shards, whose calls therefore need a remote home. Node 4
// has taken over localShard, and is the first candidate.
func newRemoteTranscript(t *testing.T) *transcript {
	t.Helper()
	tr := newTranscript(t)
	tr.changeTopology(func(topo *topology.Topology) {
		topo.Members = append(topo.Members, topology.Member{Number: 4, IncarnationID: 4})
		topo.Assignments[localShard].Primary = 4
	})
	return tr
}

// changeTopology applies a changed copy of the node's topology.
func (tr *transcript) changeTopology(change func(*topology.Topology)) {
	topo := *tr.node.Env.Topology.Load()
	topo.Epoch++
	topo.Members, topo.Assignments = slices.Clone(topo.Members), slices.Clone(topo.Assignments)
	change(&topo)
	tr.node.Shards.Apply(&topo, nil)
}

// connectedLoop is a loop with its own connections to the other nodes, without which it would send no probes.
type connectedLoop struct {
	*loop
	peers *fakePeers
}

func (l connectedLoop) SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	return l.peers.SendRequest(to, req)
}

// start starts the call.
func (tr *transcript) start(argv ...string) {
	tr.sagas.Drive(connectedLoop{tr.loop, tr.peers}, 1, tr.call(argv), tr.loop.Post)
}

// mset starts an MSET of one key on localShard and one on remoteShard.
func (tr *transcript) mset() {
	tr.start("MSET", tr.keyOnShard(localShard), "1", tr.keyOnShard(remoteShard), "1")
}

// runLoop lets the coordinator handle its queued messages.
func (tr *transcript) runLoop() {
	tr.loop.runPosted()
	tr.sent = append(tr.sent, tr.peers.drain()...)
}

// await runs the loop until cond holds. It has to wait only if a local shard was busy.
func (tr *transcript) await(description string, cond func() bool) {
	tr.t.Helper()
	tr.waitFor(description, func() bool { tr.runLoop(); return cond() })
}

// tick lets n ticks pass for the coordinator. Unlike on a real node, a saga does not skip its first tick.
func (tr *transcript) tick(n int) {
	for range n {
		tr.millis += txn.TickMillis
		tr.sagas.each(func(inst *instance) { inst.enqueue(tickMsg{}) })
		tr.runLoop()
	}
}

// expect checks that exactly the given messages have been sent since the last call.
func (tr *transcript) expect(want ...string) {
	tr.t.Helper()
	tr.await(fmt.Sprintf("%q", want), func() bool {
		return len(tr.sent) >= len(want) || !slices.Equal(tr.sent, want[:len(tr.sent)])
	})
	if !slices.Equal(tr.sent, want) {
		tr.t.Fatalf("sent %q, want %q", tr.sent, want)
	}
	tr.sent = nil
}

// ignore removes the given messages from those that expect checks next.
func (tr *transcript) ignore(messages ...string) {
	tr.sent = slices.DeleteFunc(tr.sent, func(m string) bool { return slices.Contains(messages, m) })
}

// request returns the last request with the given name that was sent to a node.
func (tr *transcript) request(name string, node topology.MemberNumber) *engine.SagaRequest {
	tr.t.Helper()
	tr.peers.mu.Lock()
	defer tr.peers.mu.Unlock()
	req := tr.peers.latest[fmt.Sprintf("%s to node %d", name, node)]
	if req == nil {
		tr.t.Fatalf("no %s was sent to node %d", name, node)
	}
	return req
}

// respond makes a node respond to the last request with the given name. Every step writes and replies OK, and a home
// uses the attempt as the transaction's sequence number.
func (tr *transcript) respond(name string, node topology.MemberNumber, kind engine.ResponseKind) {
	tr.t.Helper()
	req := tr.request(name, node)
	resp := &engine.SagaResponse{
		Kind: kind, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round, From: topology.IncarnationID(node),
	}
	if kind == engine.ResponseBegun {
		resp.Txn = txn.ID{Home: req.Txn.Home, Epoch: 1, Seq: req.Attempt}
	}
	for _, w := range req.Work {
		for range w.Steps {
			resp.Wrote, resp.Out = !tr.stepsChangeNothing, append(resp.Out, "+OK\r\n"...)
			resp.Ends = append(resp.Ends, len(resp.Out))
		}
	}
	tr.sagas.HandleResponse(resp)
	tr.runLoop()
}

func (tr *transcript) expectNoReply() {
	tr.t.Helper()
	tr.runLoop()
	if tr.loop.done {
		tr.t.Fatalf("the call has already replied %q", tr.loop.out)
	}
}

// expectEnd checks that the saga ends with the given reply, and without sending anything else.
func (tr *transcript) expectEnd(reply string) {
	tr.t.Helper()
	tr.await("the end of the saga", func() bool { return tr.sagas.Live() == 0 })
	if got := flattenReply(tr.loop.out); got != reply {
		tr.t.Fatalf("the call replied %q, want %q", got, reply)
	}
	tr.expect()
}
