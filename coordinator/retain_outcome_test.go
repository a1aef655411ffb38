package coordinator

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// manualPort is a saga.Port that lets the test drive a coordinator by hand. The participants are all remote, on nodes
// 2, 3 and 4.
type manualPort struct {
	*saga.Coordinator
	fixture *fixture
	last    engine.SagaRequest
}

func (port *manualPort) SendRequest(
	to topology.MemberNumber, p topology.IncarnationID, req *engine.SagaRequest,
) *engine.SagaResponse {
	port.last = *req
	return port.fixture.sagas.sendRequest(nil, to, p, req)
}
func (*manualPort) Post(func())                   {}
func (*manualPort) Blocked(*saga.Blocked)         {}
func (*manualPort) Reply(*reply.Writer, []func()) {}

func (port *manualPort) respond(from topology.IncarnationID, resp engine.SagaResponse) {
	resp.Saga, resp.Attempt, resp.From = port.last.Saga, port.last.Attempt, from
	port.HandleResponse(&resp)
}

// advanceEras runs ten ticks and returns the number of eras that passed.
func (port *manualPort) advanceEras() uint32 {
	eras := &port.fixture.node.Env.Eras
	first := eras.Current()
	for range 10 {
		port.Tick()
		eras.Tick()
	}
	return eras.Current() - first
}

// changeTopology applies a copy of the current topology, as modified by fn.
func (f *fixture) changeTopology(fn func(*topology.Topology)) {
	topo := *f.node.Env.Topology.Load()
	topo.Epoch++
	topo.Members, topo.Assignments = slices.Clone(topo.Members), slices.Clone(topo.Assignments)
	fn(&topo)
	f.node.ApplyTopology(&topo, nil)
}

// newSagaWithThreeParticipants returns a saga that has asked three other nodes to prepare.
func newSagaWithThreeParticipants(t *testing.T) (*manualPort, *fakePeers) {
	f, p := newPeerFixture(t)
	f.changeTopology(func(topo *topology.Topology) {
		topo.Members[2].State, topo.LastIncarnationID = topology.Up, 4
		topo.Members = append(topo.Members, topology.Member{Number: 4, IncarnationID: 4})
		topo.Assignments[unassignedShard] = topology.Assignment{Primary: 4, Epoch: 1}
	})
	port := &manualPort{fixture: f}
	port.Coordinator = f.node.Env.NewCoordinator(sagaOf(1, 1),
		f.call([]string{
			"MSET", f.keyOnShard(remoteShard), "1", f.keyOnShard(downShard), "2", f.keyOnShard(unassignedShard), "3",
		}),
		port, nil)
	port.Start()
	return port, p
}

func (port *manualPort) allVoteYes() {
	for from := range topology.IncarnationID(3) {
		port.respond(from+2, engine.SagaResponse{
			Kind: engine.ResponseRan, Round: 1, Out: []byte("+OK\r\n"), Ends: []int{5}, Wrote: true,
		})
	}
}

// Nodes 2 and 3 go down together. Node 4 has already committed, but the request to retain the outcome never reaches it.
// Eras must not advance until node 4 acknowledges that request.
func TestErasWaitForLastParticipant(t *testing.T) {
	port, _ := newSagaWithThreeParticipants(t)
	port.allVoteYes()
	port.respond(3, engine.SagaResponse{Kind: engine.ResponseCommitted})
	port.respond(4, engine.SagaResponse{Kind: engine.ResponseCommitted})
	port.fixture.changeTopology(func(topo *topology.Topology) {
		topo.Members[1].State, topo.Members[2].State = topology.Down, topology.Down
	})
	if eras := port.advanceEras(); eras > 1 {
		t.Fatalf("%d eras have passed, so node 4 forgets an outcome that node 2 still needs", eras)
	}
	port.respond(4, engine.SagaResponse{Kind: engine.ResponseCommitted, OutcomeRetained: true})
	if port.advanceEras() < 5 {
		t.Error("eras did not advance")
	}
}

// A participant's successor has committed, but is unreachable when the request to retain the outcome is sent. It must
// not learn of later eras until it has acknowledged that request.
func TestEraHoldAppliesToSuccessor(t *testing.T) {
	port, p := newSagaWithThreeParticipants(t)
	port.fixture.changeTopology(func(topo *topology.Topology) {
		topo.Members[1].IncarnationID, topo.LastIncarnationID, topo.PreviousIncarnations =
			5, 5, []topology.PreviousIncarnation{{IncarnationID: 2, Member: 2}}
	})
	port.allVoteYes()
	port.respond(5, engine.SagaResponse{Kind: engine.ResponseCommitted})
	p.setUnreachable(connectTimeoutMillis)
	if port.advanceEras() < 5 {
		t.Fatal("eras did not advance")
	}
	p.setUnreachable(0)
	p.sent()
	port.fixture.sagas.sendRequest(nil, 2, 5, &engine.SagaRequest{
		Kind: engine.RequestRun, Saga: sagaOf(1, 2), Attempt: 9, Round: 1, Era: port.fixture.node.Env.Eras.Current(),
	})
	if len(p.sent()) > 0 {
		t.Error("the successor was sent a request that expires an outcome that node 3 still needs")
	}
	port.respond(5, engine.SagaResponse{Kind: engine.ResponseCommitted, OutcomeRetained: true})
	if eras := &port.fixture.node.Env.Eras; eras.MustWithhold(5, eras.Current()) ||
		eras.MustWithhold(2, eras.Current()) {
		t.Error("the era hold was not released")
	}
}

// panickingPeers panics instead of sending a commit request to node 3.
type panickingPeers struct{ *fakePeers }

func (p panickingPeers) SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	if to == 3 && req.Kind == engine.RequestCommit {
		panic("injected panic")
	}
	return p.fakePeers.SendRequest(to, req)
}

// A coordinator is abandoned after telling only one of two participants to commit. The committed participant must
// retain the outcome, because the other will ask for it.
func TestAbandonedWhileCommitting(t *testing.T) {
	f, p := newPeerFixture(t)
	setThirdMemberState(f, topology.Up)
	f.sagas.SetPeers(panickingPeers{p})
	f.sagas.Submit(nil, f.call([]string{"MSET", f.keyOnShard(remoteShard), "2", f.keyOnShard(downShard), "3"}),
		func() {})
	var runs []*engine.SagaRequest
	f.waitFor("the prepare requests", func() bool { runs = append(runs, p.sent()...); return len(runs) == 2 })
	voteYes(f, runs)
	f.waitFor("the request to retain the outcome", func() bool {
		return slices.ContainsFunc(p.sent(), func(req *engine.SagaRequest) bool { return req.RetainOutcome })
	})
}

// A member that is marked down may still be alive, even if it has neither a disk nor a replica, and may ask for an
// outcome later.
func TestOutcomesAreRetainedWhileMemberIsDown(t *testing.T) {
	f, _ := newPeerFixture(t)
	if !(participantHost{f.sagas, 0}).AnyMemberMissing() {
		t.Error("AnyMemberMissing() = false while a member is down, want true")
	}
}
