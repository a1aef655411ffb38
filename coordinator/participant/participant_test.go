package participant

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// testCluster is a set of processes whose participants exchange messages instantly. Incarnation 9 coordinates all
// sagas.
type testCluster struct {
	t          *testing.T
	now        int64
	nodes      map[topology.IncarnationID]*node
	status     map[topology.IncarnationID]Status
	successors map[topology.IncarnationID]topology.IncarnationID // the successors of incarnations that have exited
	missing    bool
}

type node struct {
	*Participants
	cluster     *testCluster
	self        topology.IncarnationID
	tasks       []string              // the tasks that its shards were given
	responses   []string              // the responses sent to the coordinator
	busy        []*engine.Task        // tasks that are waiting on shards
	busyShards  map[int]bool          // shards that are busy
	undelivered []*engine.SagaRequest // requests that were not delivered
	log         *changelog.Log
	disk        []byte // the contents of the log
}

const coordinator = 9

func newTestCluster(t *testing.T) *testCluster {
	n := &testCluster{t: t, now: 1_000_000, nodes: map[topology.IncarnationID]*node{},
		status: map[topology.IncarnationID]Status{}, successors: map[topology.IncarnationID]topology.IncarnationID{}}
	for _, p := range []topology.IncarnationID{1, 2} {
		m := &node{cluster: n, self: p, busyShards: map[int]bool{}}
		m.Participants = New(m, 0, func(engine.SagaID) topology.IncarnationID { return coordinator })
		n.nodes[p] = m
	}
	return n
}

func (n *node) Self() topology.IncarnationID { return n.self }

func (n *node) Prefetch(_ engine.SagaID, work []engine.Work) int { return len(work) }

func (n *node) Do(t *engine.Task) {
	name := map[engine.TaskKind]string{engine.TaskRun: "run", engine.TaskCommit: "commit", engine.TaskAbort: "abort",
		engine.TaskRetry: "retry", engine.TaskInDoubt: "doubt"}[t.Kind]
	n.tasks = append(n.tasks, fmt.Sprint(name, " ", t.Shard))
	switch {
	case t.Kind != engine.TaskRun:
	case n.busyShards[t.Shard]:
		t.Result = engine.Waiting
		n.busy = append(n.busy, t.CloneForSend())
	default:
		completeTask(t)
	}
}

func completeTask(t *engine.Task) {
	t.Out = append(t.Out, fmt.Sprint(t.Shard)...)
	t.Ends, t.Result, t.Wrote = append(t.Ends, len(t.Out)), engine.Ran, true
}

func (n *node) SendResponse(resp *engine.SagaResponse) {
	n.responses = append(n.responses, formatResponse(resp))
}

func (n *node) SendQuery(to topology.IncarnationID, req *engine.SagaRequest) {
	req.Now = n.cluster.now
	successor, status := n.Successor(to)
	if status != Up {
		n.undelivered = append(n.undelivered, req)
		return
	}
	n.cluster.nodes[successor].Handle(req)
}

func (n *node) Status(p topology.IncarnationID) Status { return n.cluster.status[p] }
func (n *node) AnyMemberMissing() bool                 { return n.cluster.missing }
func (n *node) Log() *changelog.Log                    { return n.log }

func (n *node) Successor(p topology.IncarnationID) (topology.IncarnationID, Status) {
	if successor := n.cluster.successors[p]; successor != 0 {
		p = successor
	}
	return p, n.Status(p)
}

func formatResponse(resp *engine.SagaResponse) string {
	if resp == nil {
		return ""
	}
	name := map[engine.ResponseKind]string{
		engine.ResponseRan: "ran", engine.ResponseFailed: "failed", engine.ResponseWrongNode: "elsewhere",
		engine.ResponseCommitted: "committed",
		engine.ResponseAborted:   "aborted", engine.ResponseWaiting: "waits",
	}[resp.Kind]
	if resp.Kind == engine.ResponseRan {
		from := 0
		for _, end := range resp.Ends {
			name += " " + string(resp.Out[from:end])
			from = end
		}
	}
	return name
}

// run requests a round on the given shards. If prepare is set, the request also asks to prepare.
func (n *testCluster) run(
	incarnation topology.IncarnationID, attempt uint64, round uint32, prepare bool, shards ...int,
) string {
	req := &engine.SagaRequest{Kind: engine.RequestRun, Saga: 7, Attempt: attempt, Round: round, Now: n.now}
	if prepare {
		req.Participants = []topology.IncarnationID{1, 2}
	}
	for _, s := range shards {
		req.Work = append(req.Work,
			engine.Work{Shard: s, Epoch: 1, Locks: []engine.Lock{{Key: locks.Key{Name: "a key"}}}})
	}
	return formatResponse(n.nodes[incarnation].Handle(req))
}

func (n *testCluster) end(incarnation topology.IncarnationID, kind engine.RequestKind, attempt uint64) string {
	return formatResponse(
		n.nodes[incarnation].Handle(&engine.SagaRequest{Kind: kind, Saga: 7, Attempt: attempt, Now: n.now}))
}

func (n *testCluster) tick(ms int64) {
	for ; ms > maxTickGap; ms -= maxTickGap {
		n.tick(maxTickGap)
	}
	n.now += ms
	for _, p := range slices.Sorted(maps.Keys(n.nodes)) {
		n.nodes[p].Tick(n.now)
	}
}

func (n *testCluster) expect(label, got, want string) {
	n.t.Helper()
	if got != want {
		n.t.Errorf("%s: got %q, want %q", label, got, want)
	}
}

// expectTasks checks the tasks that a node's shards have been given since the last check.
func (n *testCluster) expectTasks(incarnation topology.IncarnationID, want ...string) {
	n.t.Helper()
	if m := n.nodes[incarnation]; !slices.Equal(m.tasks, want) {
		n.t.Errorf("incarnation %d ran %q, want %q", incarnation, m.tasks, want)
	}
	n.nodes[incarnation].tasks = nil
}

// All shards of a node form one participant, whose replies are in the order of the work even if one shard was busy.
func TestOneParticipantForAllShards(t *testing.T) {
	n := newTestCluster(t)
	n.expect("run", n.run(1, 1, 1, true, 3, 4, 5), "ran 3 4 5")
	n.expect("duplicate run", n.run(1, 1, 1, true, 3, 4, 5), "ran 3 4 5")
	n.expectTasks(1, "run 3", "run 4", "run 5")
	n.expect("commit", n.end(1, engine.RequestCommit, 1), "committed")
	n.expect("duplicate commit", n.end(1, engine.RequestCommit, 1), "committed")
	n.expectTasks(1, "commit 3", "commit 4", "commit 5")

	m := n.nodes[2]
	m.busyShards[4] = true
	n.expect("run with a busy shard", n.run(2, 1, 1, true, 3, 4, 5), "")
	completeTask(m.busy[0])
	m.busy[0].Done(m.busy[0])
	if want := []string{"ran 3 4 5"}; !slices.Equal(m.responses, want) {
		t.Errorf("sent responses %q", m.responses)
	}
	n.expect("abort", n.end(2, engine.RequestAbort, 1), "aborted")
	n.expect("late duplicate", n.run(2, 1, 1, true, 3), "aborted")
}

// An attempt whose abort arrives first is never run, but the next attempt is.
func TestAbortBeforeRun(t *testing.T) {
	n := newTestCluster(t)
	n.expect("abort", n.end(1, engine.RequestAbort, 1), "aborted")
	n.expect("run", n.run(1, 1, 1, false, 3), "aborted")
	n.expect("run again", n.run(1, 2, 1, false, 3), "ran 3")
	n.expect("second round of an unknown attempt", n.run(2, 2, 2, false, 3), "elsewhere")
	n.expectTasks(1, "run 3")
}

// If all participants are prepared and none can reach the coordinator, they commit.
func TestPreparedCommitWithoutCoordinator(t *testing.T) {
	for _, status := range []Status{Unreachable, Down, Gone} {
		n := newTestCluster(t)
		n.run(1, 1, 1, true, 3)
		n.run(2, 1, 1, true, 4)
		n.status[coordinator] = status
		n.tick(resolveInterval)
		n.tick(resolveInterval)
		n.expectTasks(1, "run 3", "commit 3")
		n.expectTasks(2, "run 4", "commit 4")
		n.status[coordinator] = Up // It was only unreachable, and has given up.
		n.expect("the coordinator's abort", n.end(1, engine.RequestAbort, 1), "committed")
	}
}

// If one participant is not prepared, none commits, even if it is asked to prepare later.
func TestUnpreparedParticipantAborts(t *testing.T) {
	n := newTestCluster(t)
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, false, 4)
	n.status[coordinator] = Unreachable
	n.tick(resolveInterval)
	n.tick(resolveInterval)
	n.expectTasks(1, "run 3", "abort 3")
	n.expectTasks(2, "run 4", "abort 4")
	n.expect("late prepare", n.run(2, 1, 2, true), "aborted")
}

// A participant that has voted yes ignores the coordinator's abort, because another participant may have committed.
func TestYesVoteIsBinding(t *testing.T) {
	n := newTestCluster(t)
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, true, 4)
	n.status[coordinator], n.status[2] = Unreachable, Unreachable
	n.now += resolveInterval
	n.nodes[1].Tick(n.now) // Its request to participant 2 is lost.
	n.status[coordinator] = Up
	n.expect("abort", n.end(1, engine.RequestAbort, 1), "")
	n.status[2] = Up
	n.expect("abort on the other participant", n.end(2, engine.RequestAbort, 1), "aborted")
	n.tick(resolveInterval)
	n.expectTasks(1, "run 3", "abort 3")
}

// A yes vote is binding even if the coordinator then asks to confirm the locks while the shard is busy.
func TestYesVoteIsBindingWhileConfirming(t *testing.T) {
	n := newTestCluster(t)
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, true, 4)
	n.status[coordinator] = Unreachable
	n.now += resolveInterval
	n.nodes[2].Tick(n.now) // Participant 1 votes yes, so 2 commits.
	n.nodes[1].busyShards[3] = true
	n.run(1, 1, 2, false)
	n.tick(resolveInterval)
	n.expectTasks(1, "run 3", "commit 3")
	n.expectTasks(2, "run 4", "commit 4")
}

// A participant that knows that the saga committed says so, which suffices even if the others are unreachable.
func TestKnownCommitDecides(t *testing.T) {
	n := newTestCluster(t)
	for _, p := range []topology.IncarnationID{1, 2} {
		n.nodes[p].Handle(&engine.SagaRequest{
			Kind: engine.RequestRun, Saga: 7, Attempt: 1, Round: 1, Now: n.now,
			Participants: []topology.IncarnationID{1, 2, coordinator},
			Work:         []engine.Work{{Shard: 3, Epoch: 1}},
		})
	}
	n.end(2, engine.RequestCommit, 1)
	n.status[coordinator] = Unreachable
	n.tick(resolveInterval)
	n.expectTasks(1, "run 3", "commit 3")
}

// No state is left for a coordinator that is gone.
func TestGoneCoordinatorIsForgotten(t *testing.T) {
	n := newTestCluster(t)
	n.run(1, 1, 1, true, 3)
	n.end(1, engine.RequestCommit, 1)
	n.status[coordinator] = Gone
	n.tick(outcomeRetention)
	n.tick(outcomeRetention)
	if s := n.nodes[1].stripe(7); len(s.live) > 0 || len(s.eras) > 0 {
		t.Errorf("%d participants and %d eras are left", len(s.live), len(s.eras))
	}
}

// Outcomes are forgotten after two eras, except for those that another participant may still ask for.
func TestEras(t *testing.T) {
	n := newTestCluster(t)
	n.run(1, 1, 1, true, 3)
	n.end(1, engine.RequestCommit, 1)
	if !n.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestCommit, Saga: 7, Attempt: 1,
		EndOptions: engine.EndOptions{RetainOutcome: true}}).OutcomeRetained {
		t.Error("the participant does not confirm that it retains the outcome")
	}
	n.end(1, engine.RequestCommit, 1) // a late duplicate of the earlier request
	live := func() int { return len(n.nodes[1].stripe(7).live) }
	runOtherSaga := func(era uint32) { // Runs another saga in the same stripe.
		id := engine.SagaID(8)
		for n.nodes[1].stripe(id) != n.nodes[1].stripe(7) {
			id++
		}
		n.nodes[1].Handle(&engine.SagaRequest{
			Kind: engine.RequestRun, Saga: id, Attempt: 1, Round: 1, Era: era,
			Work: []engine.Work{{Shard: 1, Epoch: 1}},
		})
		n.nodes[1].Handle(&engine.SagaRequest{
			Kind: engine.RequestCommit, Saga: id, Attempt: 1, Era: era, EndOptions: engine.EndOptions{NoResponse: true},
		})
	}
	if runOtherSaga(2); live() != 1 {
		t.Fatal("a retained outcome was forgotten")
	}
	n.nodes[1].Handle(&engine.SagaRequest{
		Kind: engine.RequestCommit, Saga: 7, Attempt: 1, Era: 2, EndOptions: engine.EndOptions{NoResponse: true},
	})
	if runOtherSaga(3); live() != 1 {
		t.Fatal("the outcome was forgotten after one era")
	}
	if runOtherSaga(4); live() != 0 {
		t.Fatal("the outcome is never forgotten")
	}
	n.expect("a request from two eras ago", n.run(1, 1, 1, false, 3), "")
}

// When the coordinator's node is down, its vote is inferred from the other votes, so it cannot be inferred if one of
// those was lost. That vote may have been a no, after which the coordinator's node aborted.
func TestCoordinatorVoteIsNotInferredFromALostVote(t *testing.T) {
	n := newTestCluster(t)
	n.nodes[1].Handle(&engine.SagaRequest{
		Kind: engine.RequestRun, Saga: 7, Attempt: 1, Round: 1, Now: n.now,
		Participants: []topology.IncarnationID{1, 2, coordinator},
		Work:         []engine.Work{{Shard: 3, Epoch: 1}},
	})
	n.status[coordinator], n.status[2] = Down, Down
	n.tick(resolveInterval)
	n.status[2] = Gone
	n.tick(resolveInterval)
	n.tick(resolveInterval)
	n.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestVoteNo, Saga: 7, Attempt: 1, From: coordinator})
	n.expectTasks(1, "run 3", "abort 3")
}
