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
	cluster      *testCluster
	self         topology.IncarnationID
	tasks        []string              // the tasks that its shards were given
	responses    []string              // the responses sent to the coordinator
	waitingTasks []*engine.Task        // tasks that are waiting on shards
	busyShards   map[int]bool          // shards that are busy
	undelivered  []*engine.SagaRequest // requests that could not be delivered
	log          *changelog.Log
	disk         []byte // the contents of the log
}

const coordinator = 9

func newTestCluster(t *testing.T) *testCluster {
	c := &testCluster{t: t, now: 1_000_000, nodes: map[topology.IncarnationID]*node{},
		status: map[topology.IncarnationID]Status{}, successors: map[topology.IncarnationID]topology.IncarnationID{}}
	for _, p := range []topology.IncarnationID{1, 2} {
		host := &node{cluster: c, self: p, busyShards: map[int]bool{}}
		host.Participants = New(host, 0, func(engine.SagaID) topology.IncarnationID { return coordinator })
		c.nodes[p] = host
	}
	return c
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
		n.waitingTasks = append(n.waitingTasks, t.CloneForSend())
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
		engine.ResponseRan: "ran", engine.ResponseFailed: "failed", engine.ResponseWrongNode: "wrong node",
		engine.ResponseCommitted: "committed",
		engine.ResponseAborted:   "aborted", engine.ResponseWaiting: "waiting",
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

// run requests a round on the given shards. If prepare is set, the participant is also asked to prepare.
func (c *testCluster) run(
	incarnation topology.IncarnationID, attempt uint64, round uint32, prepare bool, shards ...int,
) string {
	req := &engine.SagaRequest{Kind: engine.RequestRun, Saga: 7, Attempt: attempt, Round: round, Now: c.now}
	if prepare {
		req.Participants = []topology.IncarnationID{1, 2}
	}
	for _, s := range shards {
		req.Work = append(req.Work,
			engine.Work{Shard: s, Epoch: 1, Locks: []engine.Lock{{Key: locks.Key{Name: "a key"}}}})
	}
	return formatResponse(c.nodes[incarnation].Handle(req))
}

func (c *testCluster) end(incarnation topology.IncarnationID, kind engine.RequestKind, attempt uint64) string {
	return formatResponse(
		c.nodes[incarnation].Handle(&engine.SagaRequest{Kind: kind, Saga: 7, Attempt: attempt, Now: c.now}))
}

func (c *testCluster) tick(ms int64) {
	for ; ms > maxTickGap; ms -= maxTickGap {
		c.tick(maxTickGap)
	}
	c.now += ms
	for _, p := range slices.Sorted(maps.Keys(c.nodes)) {
		c.nodes[p].Tick(c.now)
	}
}

func (c *testCluster) expect(label, got, want string) {
	c.t.Helper()
	if got != want {
		c.t.Errorf("%s: got %q, want %q", label, got, want)
	}
}

// expectTasks checks the tasks that a node's shards have been given since the last check.
func (c *testCluster) expectTasks(incarnation topology.IncarnationID, want ...string) {
	c.t.Helper()
	if host := c.nodes[incarnation]; !slices.Equal(host.tasks, want) {
		c.t.Errorf("incarnation %d ran %q, want %q", incarnation, host.tasks, want)
	}
	c.nodes[incarnation].tasks = nil
}

// All shards of a node form one participant. Its replies are in request order even if one shard was busy.
func TestOneParticipantForAllShards(t *testing.T) {
	c := newTestCluster(t)
	c.expect("run", c.run(1, 1, 1, true, 3, 4, 5), "ran 3 4 5")
	c.expect("duplicate run", c.run(1, 1, 1, true, 3, 4, 5), "ran 3 4 5")
	c.expectTasks(1, "run 3", "run 4", "run 5")
	c.expect("commit", c.end(1, engine.RequestCommit, 1), "committed")
	c.expect("duplicate commit", c.end(1, engine.RequestCommit, 1), "committed")
	c.expectTasks(1, "commit 3", "commit 4", "commit 5")

	host := c.nodes[2]
	host.busyShards[4] = true
	c.expect("run with a busy shard", c.run(2, 1, 1, true, 3, 4, 5), "")
	completeTask(host.waitingTasks[0])
	host.waitingTasks[0].Done(host.waitingTasks[0])
	if want := []string{"ran 3 4 5"}; !slices.Equal(host.responses, want) {
		t.Errorf("sent responses %q", host.responses)
	}
	c.expect("abort", c.end(2, engine.RequestAbort, 1), "aborted")
	c.expect("late duplicate", c.run(2, 1, 1, true, 3), "aborted")
}

// An attempt is never run if its abort request arrives first, but the next attempt is.
func TestAbortBeforeRun(t *testing.T) {
	c := newTestCluster(t)
	c.expect("abort", c.end(1, engine.RequestAbort, 1), "aborted")
	c.expect("run", c.run(1, 1, 1, false, 3), "aborted")
	c.expect("run again", c.run(1, 2, 1, false, 3), "ran 3")
	c.expect("second round of an unknown attempt", c.run(2, 2, 2, false, 3), "wrong node")
	c.expectTasks(1, "run 3")
}

// If all participants are prepared and none can reach the coordinator, they commit.
func TestPreparedCommitWithoutCoordinator(t *testing.T) {
	for _, status := range []Status{Unreachable, Down, Gone} {
		c := newTestCluster(t)
		c.run(1, 1, 1, true, 3)
		c.run(2, 1, 1, true, 4)
		c.status[coordinator] = status
		c.tick(resolveInterval)
		c.tick(resolveInterval)
		c.expectTasks(1, "run 3", "commit 3")
		c.expectTasks(2, "run 4", "commit 4")
		c.status[coordinator] = Up // The coordinator was only unreachable, and has given up on the saga.
		c.expect("the coordinator's abort", c.end(1, engine.RequestAbort, 1), "committed")
	}
}

// If one participant is not prepared, none commits, even if that participant is asked to prepare later.
func TestUnpreparedParticipantAborts(t *testing.T) {
	c := newTestCluster(t)
	c.run(1, 1, 1, true, 3)
	c.run(2, 1, 1, false, 4)
	c.status[coordinator] = Unreachable
	c.tick(resolveInterval)
	c.tick(resolveInterval)
	c.expectTasks(1, "run 3", "abort 3")
	c.expectTasks(2, "run 4", "abort 4")
	c.expect("late prepare", c.run(2, 1, 2, true), "aborted")
}

// A participant that has voted yes ignores the coordinator's abort, because another participant may have committed.
func TestYesVoteIsBinding(t *testing.T) {
	c := newTestCluster(t)
	c.run(1, 1, 1, true, 3)
	c.run(2, 1, 1, true, 4)
	c.status[coordinator], c.status[2] = Unreachable, Unreachable
	c.now += resolveInterval
	c.nodes[1].Tick(c.now) // Its request to participant 2 is lost.
	c.status[coordinator] = Up
	c.expect("abort", c.end(1, engine.RequestAbort, 1), "")
	c.status[2] = Up
	c.expect("abort on the other participant", c.end(2, engine.RequestAbort, 1), "aborted")
	c.tick(resolveInterval)
	c.expectTasks(1, "run 3", "abort 3")
}

// A yes vote is binding even if the coordinator then asks to confirm the locks while the shard is busy.
func TestYesVoteIsBindingWhileConfirming(t *testing.T) {
	c := newTestCluster(t)
	c.run(1, 1, 1, true, 3)
	c.run(2, 1, 1, true, 4)
	c.status[coordinator] = Unreachable
	c.now += resolveInterval
	c.nodes[2].Tick(c.now) // Participant 1 votes yes, so 2 commits.
	c.nodes[1].busyShards[3] = true
	c.run(1, 1, 2, false)
	c.tick(resolveInterval)
	c.expectTasks(1, "run 3", "commit 3")
	c.expectTasks(2, "run 4", "commit 4")
}

// A participant that has committed reports the outcome when polled. That decides the saga even if other participants
// are unreachable.
func TestKnownCommitDecides(t *testing.T) {
	c := newTestCluster(t)
	for _, p := range []topology.IncarnationID{1, 2} {
		c.nodes[p].Handle(&engine.SagaRequest{
			Kind: engine.RequestRun, Saga: 7, Attempt: 1, Round: 1, Now: c.now,
			Participants: []topology.IncarnationID{1, 2, coordinator},
			Work:         []engine.Work{{Shard: 3, Epoch: 1}},
		})
	}
	c.end(2, engine.RequestCommit, 1)
	c.status[coordinator] = Unreachable
	c.tick(resolveInterval)
	c.expectTasks(1, "run 3", "commit 3")
}

// No state is left for a coordinator that is gone.
func TestGoneCoordinatorIsForgotten(t *testing.T) {
	c := newTestCluster(t)
	c.run(1, 1, 1, true, 3)
	c.end(1, engine.RequestCommit, 1)
	c.status[coordinator] = Gone
	c.tick(outcomeRetention)
	c.tick(outcomeRetention)
	if s := c.nodes[1].stripe(7); len(s.live) > 0 || len(s.eras) > 0 {
		t.Errorf("%d participants and %d eras are left", len(s.live), len(s.eras))
	}
}

// Outcomes are forgotten after two eras, except for those that another participant may still ask for.
func TestEras(t *testing.T) {
	c := newTestCluster(t)
	c.run(1, 1, 1, true, 3)
	c.end(1, engine.RequestCommit, 1)
	if !c.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestCommit, Saga: 7, Attempt: 1,
		EndOptions: engine.EndOptions{RetainOutcome: true}}).OutcomeRetained {
		t.Error("the participant does not confirm that it retains the outcome")
	}
	c.end(1, engine.RequestCommit, 1) // a late duplicate of the earlier request
	live := func() int { return len(c.nodes[1].stripe(7).live) }
	runOtherSaga := func(era uint32) { // runOtherSaga runs another saga in the same stripe.
		id := engine.SagaID(8)
		for c.nodes[1].stripe(id) != c.nodes[1].stripe(7) {
			id++
		}
		c.nodes[1].Handle(&engine.SagaRequest{
			Kind: engine.RequestRun, Saga: id, Attempt: 1, Round: 1, Era: era,
			Work: []engine.Work{{Shard: 1, Epoch: 1}},
		})
		c.nodes[1].Handle(&engine.SagaRequest{
			Kind: engine.RequestCommit, Saga: id, Attempt: 1, Era: era, EndOptions: engine.EndOptions{NoResponse: true},
		})
	}
	if runOtherSaga(2); live() != 1 {
		t.Fatal("a retained outcome was forgotten")
	}
	c.nodes[1].Handle(&engine.SagaRequest{
		Kind: engine.RequestCommit, Saga: 7, Attempt: 1, Era: 2, EndOptions: engine.EndOptions{NoResponse: true},
	})
	if runOtherSaga(3); live() != 1 {
		t.Fatal("the outcome was forgotten after one era")
	}
	if runOtherSaga(4); live() != 0 {
		t.Fatal("the outcome was not forgotten after two eras")
	}
	c.expect("a request from two eras ago", c.run(1, 1, 1, false, 3), "")
}

// When the coordinator's node is down, its vote is inferred from the other votes. It cannot be inferred if one of those
// votes was lost, because the lost vote may have been a no that made the coordinator's node abort.
func TestCoordinatorVoteIsNotInferredFromALostVote(t *testing.T) {
	c := newTestCluster(t)
	c.nodes[1].Handle(&engine.SagaRequest{
		Kind: engine.RequestRun, Saga: 7, Attempt: 1, Round: 1, Now: c.now,
		Participants: []topology.IncarnationID{1, 2, coordinator},
		Work:         []engine.Work{{Shard: 3, Epoch: 1}},
	})
	c.status[coordinator], c.status[2] = Down, Down
	c.tick(resolveInterval)
	c.status[2] = Gone
	c.tick(resolveInterval)
	c.tick(resolveInterval)
	c.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestVoteNo, Saga: 7, Attempt: 1, From: coordinator})
	c.expectTasks(1, "run 3", "abort 3")
}
