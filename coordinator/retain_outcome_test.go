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
	r    *rig
	last engine.SagaRequest
}

func (h *manualPort) SendRequest(
	to topology.MemberNumber, p topology.IncarnationID, o *engine.SagaRequest,
) *engine.SagaResponse {
	h.last = *o
	return h.r.sagas.sendRequest(nil, to, p, o)
}
func (*manualPort) Post(func())                   {}
func (*manualPort) Blocked(*saga.Blocked)         {}
func (*manualPort) Reply(*reply.Writer, []func()) {}

func (h *manualPort) respond(from topology.IncarnationID, a engine.SagaResponse) {
	a.Saga, a.Attempt, a.From = h.last.Saga, h.last.Attempt, from
	h.HandleResponse(&a)
}

// advanceEras runs ten ticks and returns the number of eras that passed.
func (h *manualPort) ticks() uint32 {
	eras := &h.r.node.Env.Eras
	first := eras.Current()
	for range 10 {
		h.Tick()
		eras.Tick()
	}
	return eras.Current() - first
}

// changeTopology applies a topology that f has modified.
func (r *rig) change(f func(*topology.Topology)) {
	d := *r.node.Env.Topology.Load()
	d.Epoch, d.Members, d.Assignments = d.Epoch+1, slices.Clone(d.Members), slices.Clone(d.Assignments)
	f(&d)
	r.node.ApplyTopology(&d, nil)
}

// newSagaWithThreeParticipants returns a saga that has asked three other nodes to prepare.
func preparedThree(t *testing.T) (*manualPort, *fakePeers) {
	r, p := newPeerRig(t)
	r.change(func(d *topology.Topology) {
		d.Members[2].State, d.LastIncarnationID = topology.Up, 4
		d.Members = append(d.Members, topology.Member{Number: 4, IncarnationID: 4})
		d.Assignments[unassignedShard] = topology.Assignment{Primary: 4, Epoch: 1}
	})
	h := &manualPort{r: r}
	h.Coordinator = r.node.Env.NewCoordinator(sagaOf(1, 1),
		r.call([]string{"MSET", r.nameAt(remoteShard), "1", r.nameAt(downShard), "2", r.nameAt(unassignedShard), "3"}),
		h, nil)
	h.Start()
	return h, p
}

func (h *manualPort) allVote() {
	for from := range topology.IncarnationID(3) {
		h.respond(from+2, engine.SagaResponse{
			Kind: engine.ResponseRan, Round: 1, Out: []byte("+OK\r\n"), Ends: []int{5}, Wrote: true,
		})
	}
}

// Two participants go down together. The third committed long before, and the request to retain the outcome is lost on
// the way to it. Eras must wait for it.
func TestErasWaitForLastParticipant(t *testing.T) {
	h, _ := preparedThree(t)
	h.allVote()
	h.respond(3, engine.SagaResponse{Kind: engine.ResponseCommitted})
	h.respond(4, engine.SagaResponse{Kind: engine.ResponseCommitted})
	h.r.change(func(d *topology.Topology) { d.Members[1].State, d.Members[2].State = topology.Down, topology.Down })
	if eras := h.ticks(); eras > 1 {
		t.Fatalf("%d eras have passed, so node 4 forgets what node 2 will ask for", eras)
	}
	h.respond(4, engine.SagaResponse{Kind: engine.ResponseCommitted, OutcomeRetained: true})
	if h.ticks() < 5 {
		t.Error("eras do not advance")
	}
}

// A participant's next incarnation has committed, but is unreachable when it should be told to retain the outcome. It
// must not learn of later eras before that.
func TestEraHoldAppliesToSuccessor(t *testing.T) {
	h, p := preparedThree(t)
	h.r.change(func(d *topology.Topology) {
		d.Members[1].IncarnationID, d.LastIncarnationID, d.PreviousIncarnations =
			5, 5, []topology.PreviousIncarnation{{IncarnationID: 2, Member: 2}}
	})
	h.allVote()
	h.respond(5, engine.SagaResponse{Kind: engine.ResponseCommitted})
	p.setUnreachable(connectTimeoutMillis)
	if h.ticks() < 5 {
		t.Fatal("eras do not advance")
	}
	p.setUnreachable(0)
	p.sent()
	h.r.sagas.sendRequest(nil, 2, 5, &engine.SagaRequest{
		Kind: engine.RequestRun, Saga: sagaOf(1, 2), Attempt: 9, Round: 1, Era: h.r.node.Env.Eras.Current(),
	})
	if len(p.sent()) > 0 {
		t.Error("it was sent a request that makes it forget what node 3 will ask for")
	}
	h.respond(5, engine.SagaResponse{Kind: engine.ResponseCommitted, OutcomeRetained: true})
	if eras := &h.r.node.Env.Eras; eras.MustWithhold(5, eras.Current()) || eras.MustWithhold(2, eras.Current()) {
		t.Error("the era hold was not released")
	}
}

// panickingPeers panics when it should send a commit request to node 3.
type panickingPeers struct{ *fakePeers }

func (p panickingPeers) SendRequest(to topology.MemberNumber, o *engine.SagaRequest) bool {
	if to == 3 && o.Kind == engine.RequestCommit {
		panic("a defect")
	}
	return p.fakePeers.SendRequest(to, o)
}

// A coordinator is abandoned after telling only one of two participants to commit. That one must retain the outcome,
// because the other will ask for it.
func TestAbandonedWhileCommitting(t *testing.T) {
	r, p := newPeerRig(t)
	setThirdState(r, topology.Up)
	r.sagas.SetPeers(panickingPeers{p})
	r.sagas.Submit(nil, r.call([]string{"MSET", r.nameAt(remoteShard), "2", r.nameAt(downShard), "3"}), func() {})
	var runs []*engine.SagaRequest
	r.waitFor("the prepare requests", func() bool { runs = append(runs, p.sent()...); return len(runs) == 2 })
	vote(r, runs)
	r.waitFor("the request to retain the outcome", func() bool {
		return slices.ContainsFunc(p.sent(), func(o *engine.SagaRequest) bool { return o.RetainOutcome })
	})
}

// A member that is down may be alive even if it has neither a disk nor a replica, and may ask for an outcome later.
func TestOutcomesAreRetainedWhileMemberIsDown(t *testing.T) {
	r, _ := newPeerRig(t)
	if !(participantHost{r.sagas, 0}).AnyMemberMissing() {
		t.Error("outcomes may be forgotten while a member is down")
	}
}
