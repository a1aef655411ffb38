package coordinator

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// manualPort is the Port of a coordinator that the test drives. Its participants are all remote, on nodes 2, 3 and 4.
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

// changeTopology applies a topology that f has modified.
func (r *fixture) changeTopology(f func(*topology.Topology)) {
	topo := *r.node.Env.Topology.Load()
	topo.Epoch, topo.Members, topo.Assignments = topo.Epoch+
		1, slices.Clone(topo.Members), slices.Clone(topo.Assignments)
	f(&topo)
	r.node.ApplyTopology(&topo, nil)
}

// newSagaWithThreeParticipants returns a saga that has asked three other nodes to prepare.
func newSagaWithThreeParticipants(t *testing.T) (*manualPort, *fakePeers) {
	r, p := newPeerFixture(t)
	r.changeTopology(func(topo *topology.Topology) {
		topo.Members[2].State, topo.LastIncarnationID = topology.Up, 4
		topo.Members = append(topo.Members, topology.Member{Number: 4, IncarnationID: 4})
		topo.Assignments[unassignedShard] = topology.Assignment{Primary: 4, Epoch: 1}
	})
	h := &manualPort{fixture: r}
	h.Coordinator = r.node.Env.NewCoordinator(sagaOf(1, 1),
		r.call([]string{
			"MSET", r.keyOnShard(remoteShard), "1", r.keyOnShard(downShard), "2", r.keyOnShard(unassignedShard), "3",
		}),
		h, nil)
	h.Start()
	return h, p
}

func (port *manualPort) allVote() {
	for from := range topology.IncarnationID(3) {
		port.respond(from+2, engine.SagaResponse{
			Kind: engine.ResponseRan, Round: 1, Out: []byte("+OK\r\n"), Ends: []int{5}, Wrote: true,
		})
	}
}

// Two participants go down together. The third committed long before, and the request to retain the outcome is lost on
// the way to it. Eras must wait for it.
func TestErasWaitForLastParticipant(t *testing.T) {
	h, _ := newSagaWithThreeParticipants(t)
	h.allVote()
	h.respond(3, engine.SagaResponse{Kind: engine.ResponseCommitted})
	h.respond(4, engine.SagaResponse{Kind: engine.ResponseCommitted})
	h.fixture.changeTopology(func(topo *topology.Topology) {
		topo.Members[1].State, topo.Members[2].State = topology.Down, topology.Down
	})
	if eras := h.advanceEras(); eras > 1 {
		t.Fatalf("%d eras have passed, so node 4 forgets what node 2 will ask for", eras)
	}
	h.respond(4, engine.SagaResponse{Kind: engine.ResponseCommitted, OutcomeRetained: true})
	if h.advanceEras() < 5 {
		t.Error("eras do not advance")
	}
}

// A participant's next incarnation has committed, but is unreachable when it should be told to retain the outcome. It
// must not learn of later eras before that.
func TestEraHoldAppliesToSuccessor(t *testing.T) {
	h, p := newSagaWithThreeParticipants(t)
	h.fixture.changeTopology(func(topo *topology.Topology) {
		topo.Members[1].IncarnationID, topo.LastIncarnationID, topo.PreviousIncarnations =
			5, 5, []topology.PreviousIncarnation{{IncarnationID: 2, Member: 2}}
	})
	h.allVote()
	h.respond(5, engine.SagaResponse{Kind: engine.ResponseCommitted})
	p.setUnreachable(connectTimeoutMillis)
	if h.advanceEras() < 5 {
		t.Fatal("eras do not advance")
	}
	p.setUnreachable(0)
	p.sent()
	h.fixture.sagas.sendRequest(nil, 2, 5, &engine.SagaRequest{
		Kind: engine.RequestRun, Saga: sagaOf(1, 2), Attempt: 9, Round: 1, Era: h.fixture.node.Env.Eras.Current(),
	})
	if len(p.sent()) > 0 {
		t.Error("it was sent a request that makes it forget what node 3 will ask for")
	}
	h.respond(5, engine.SagaResponse{Kind: engine.ResponseCommitted, OutcomeRetained: true})
	if eras := &h.fixture.node.Env.Eras; eras.MustWithhold(5, eras.Current()) || eras.MustWithhold(2, eras.Current()) {
		t.Error("the era hold was not released")
	}
}

// panickingPeers panics when it should send a commit request to node 3.
type panickingPeers struct{ *fakePeers }

func (p panickingPeers) SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	if to == 3 && req.Kind == engine.RequestCommit {
		panic("a defect")
	}
	return p.fakePeers.SendRequest(to, req)
}

// A coordinator is abandoned after telling only one of two participants to commit. That one must retain the outcome,
// because the other will ask for it.
func TestAbandonedWhileCommitting(t *testing.T) {
	r, p := newPeerFixture(t)
	setThirdMemberState(r, topology.Up)
	r.sagas.SetPeers(panickingPeers{p})
	r.sagas.Submit(nil, r.call([]string{"MSET", r.keyOnShard(remoteShard), "2", r.keyOnShard(downShard), "3"}),
		func() {})
	var runs []*engine.SagaRequest
	r.waitFor("the prepare requests", func() bool { runs = append(runs, p.sent()...); return len(runs) == 2 })
	vote(r, runs)
	r.waitFor("the request to retain the outcome", func() bool {
		return slices.ContainsFunc(p.sent(), func(req *engine.SagaRequest) bool { return req.RetainOutcome })
	})
}

// A member that is down may be alive even if it has neither a disk nor a replica, and may ask for an outcome later.
func TestOutcomesAreRetainedWhileMemberIsDown(t *testing.T) {
	r, _ := newPeerFixture(t)
	if !(participantHost{r.sagas, 0}).AnyMemberMissing() {
		t.Error("outcomes may be forgotten while a member is down")
	}
}
