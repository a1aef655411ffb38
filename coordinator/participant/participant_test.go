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

// net is some processes whose participants hear of each other at once. Process 9 coordinates
// all sagas.
type net struct {
	t          *testing.T
	now        int64
	nodes      map[topology.IncarnationID]*node
	status     map[topology.IncarnationID]Status
	successors map[topology.IncarnationID]topology.IncarnationID // of processes that have ended
	missing    bool
}

type node struct {
	*Participants
	net         *net
	self        topology.IncarnationID
	tasks       []string              // that shards were given
	responses   []string              // what the coordinator was told
	busy        []*engine.Task        // that wait at shards
	busyShards  map[int]bool          // shards that are busy
	undelivered []*engine.SagaRequest // that were not delivered
	log         *changelog.Log
	disk        []byte // what the log has
}

const coordinator = 9

func newNet(t *testing.T) *net {
	n := &net{t: t, now: 1_000_000, nodes: map[topology.IncarnationID]*node{}, status: map[topology.IncarnationID]Status{}, successors: map[topology.IncarnationID]topology.IncarnationID{}}
	for _, p := range []topology.IncarnationID{1, 2} {
		m := &node{net: n, self: p, busyShards: map[int]bool{}}
		m.Participants = New(m, 0, func(engine.SagaID) topology.IncarnationID { return coordinator })
		n.nodes[p] = m
	}
	return n
}

func (n *node) Self() topology.IncarnationID { return n.self }

// Do runs each task as if its steps had answered with the shard's number.
func (n *node) Prefetch(_ engine.SagaID, work []engine.Work) int { return len(work) }

func (n *node) Do(t *engine.Task) {
	name := map[engine.TaskKind]string{engine.TaskRun: "run", engine.TaskCommit: "commit", engine.TaskAbort: "abort", engine.TaskRetry: "retry", engine.TaskInDoubt: "doubt"}[t.Kind]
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

func (n *node) SendResponse(a *engine.SagaResponse) { n.responses = append(n.responses, text(a)) }

func (n *node) SendQuery(to topology.IncarnationID, o *engine.SagaRequest) {
	o.Now = n.net.now
	successor, status := n.Successor(to)
	if status != Up {
		n.undelivered = append(n.undelivered, o)
		return
	}
	n.net.nodes[successor].Handle(o)
}

func (n *node) Status(p topology.IncarnationID) Status { return n.net.status[p] }
func (n *node) AnyMemberMissing() bool                 { return n.net.missing }
func (n *node) Log() *changelog.Log                    { return n.log }

func (n *node) Successor(p topology.IncarnationID) (topology.IncarnationID, Status) {
	if successor := n.net.successors[p]; successor != 0 {
		p = successor
	}
	return p, n.Status(p)
}

func text(a *engine.SagaResponse) string {
	if a == nil {
		return ""
	}
	name := map[engine.ResponseKind]string{
		engine.ResponseRan: "ran", engine.ResponseFailed: "failed", engine.ResponseWrongNode: "elsewhere", engine.ResponseCommitted: "committed",
		engine.ResponseAborted: "aborted", engine.ResponseWaiting: "waits",
	}[a.Kind]
	if a.Kind == engine.ResponseRan {
		from := 0
		for _, end := range a.Ends {
			name += " " + string(a.Out[from:end])
			from = end
		}
	}
	return name
}

// run orders a round on shards; all are asked to prepare if prepare says so.
func (n *net) run(at topology.IncarnationID, attempt uint64, round uint32, prepare bool, shards ...int) string {
	o := &engine.SagaRequest{Kind: engine.RequestRun, Saga: 7, Attempt: attempt, Round: round, Now: n.now}
	if prepare {
		o.Participants = []topology.IncarnationID{1, 2}
	}
	for _, s := range shards {
		o.Work = append(o.Work, engine.Work{Shard: s, Epoch: 1, Locks: []engine.Lock{{Key: locks.Key{Name: "a key"}}}})
	}
	return text(n.nodes[at].Handle(o))
}

func (n *net) end(at topology.IncarnationID, kind engine.RequestKind, attempt uint64) string {
	return text(n.nodes[at].Handle(&engine.SagaRequest{Kind: kind, Saga: 7, Attempt: attempt, Now: n.now}))
}

func (n *net) tick(ms int64) {
	for ; ms > maxTickGap; ms -= maxTickGap {
		n.tick(maxTickGap)
	}
	n.now += ms
	for _, p := range slices.Sorted(maps.Keys(n.nodes)) {
		n.nodes[p].Tick(n.now)
	}
}

func (n *net) expect(what, got, want string) {
	n.t.Helper()
	if got != want {
		n.t.Errorf("%s: %q, want %q", what, got, want)
	}
}

// did expects the tasks that a node's shards have had since.
func (n *net) did(at topology.IncarnationID, want ...string) {
	n.t.Helper()
	if m := n.nodes[at]; !slices.Equal(m.tasks, want) {
		n.t.Errorf("process %d has done %q, want %q", at, m.tasks, want)
	}
	n.nodes[at].tasks = nil
}

// Two shards of a node are one participant, whose replies come in the order of the work, also
// if one of them was busy.
func TestOneParticipantForAllShards(t *testing.T) {
	n := newNet(t)
	n.expect("run", n.run(1, 1, 1, true, 3, 4, 5), "ran 3 4 5")
	n.expect("the same once more", n.run(1, 1, 1, true, 3, 4, 5), "ran 3 4 5")
	n.did(1, "run 3", "run 4", "run 5")
	n.expect("commit", n.end(1, engine.RequestCommit, 1), "committed")
	n.expect("commit once more", n.end(1, engine.RequestCommit, 1), "committed")
	n.did(1, "commit 3", "commit 4", "commit 5")

	m := n.nodes[2]
	m.busyShards[4] = true
	n.expect("run with a busy shard", n.run(2, 1, 1, true, 3, 4, 5), "")
	completeTask(m.busy[0])
	m.busy[0].Done(m.busy[0])
	if want := []string{"ran 3 4 5"}; !slices.Equal(m.responses, want) {
		t.Errorf("told %q", m.responses)
	}
	n.expect("abort", n.end(2, engine.RequestAbort, 1), "aborted")
	n.expect("a late copy", n.run(2, 1, 1, true, 3), "aborted")
}

// An attempt that was aborted before it came is never done, the next one is.
func TestAbortBeforeRun(t *testing.T) {
	n := newNet(t)
	n.expect("abort", n.end(1, engine.RequestAbort, 1), "aborted")
	n.expect("run", n.run(1, 1, 1, false, 3), "aborted")
	n.expect("run again", n.run(1, 2, 1, false, 3), "ran 3")
	n.expect("a second round of what is not there", n.run(2, 2, 2, false, 3), "elsewhere")
	n.did(1, "run 3")
}

// All are prepared, and nobody hears from the coordinator: they commit.
func TestPreparedCommitWithoutCoordinator(t *testing.T) {
	for _, status := range []Status{Unreachable, Down, Gone} {
		n := newNet(t)
		n.run(1, 1, 1, true, 3)
		n.run(2, 1, 1, true, 4)
		n.status[coordinator] = status
		n.tick(resolveInterval)
		n.tick(resolveInterval)
		n.did(1, "run 3", "commit 3")
		n.did(2, "run 4", "commit 4")
		n.status[coordinator] = Up // it was only away, and has given up
		n.expect("its abort", n.end(1, engine.RequestAbort, 1), "committed")
	}
}

// One is not prepared: nobody commits, whatever it is asked for later.
func TestUnpreparedParticipantAborts(t *testing.T) {
	n := newNet(t)
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, false, 4)
	n.status[coordinator] = Unreachable
	n.tick(resolveInterval)
	n.tick(resolveInterval)
	n.did(1, "run 3", "abort 3")
	n.did(2, "run 4", "abort 4")
	n.expect("to prepare", n.run(2, 1, 2, true), "aborted")
}

// A participant that has said yes to another does not obey the coordinator's abort: the other
// may have committed.
func TestYesVoteIsBinding(t *testing.T) {
	n := newNet(t)
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, true, 4)
	n.status[coordinator], n.status[2] = Unreachable, Unreachable
	n.now += resolveInterval
	n.nodes[1].Tick(n.now) // it asks 2 in vain
	n.status[coordinator] = Up
	n.expect("abort", n.end(1, engine.RequestAbort, 1), "")
	n.status[2] = Up
	n.expect("abort elsewhere", n.end(2, engine.RequestAbort, 1), "aborted")
	n.tick(resolveInterval)
	n.did(1, "run 3", "abort 3")
}

// Yes binds also while the coordinator asks whether the locks are still there, and the shard is
// busy.
func TestYesVoteIsBindingWhileConfirming(t *testing.T) {
	n := newNet(t)
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, true, 4)
	n.status[coordinator] = Unreachable
	n.now += resolveInterval
	n.nodes[2].Tick(n.now) // 1 says yes, so 2 commits
	n.nodes[1].busyShards[3] = true
	n.run(1, 1, 2, false)
	n.tick(resolveInterval)
	n.did(1, "run 3", "commit 3")
	n.did(2, "run 4", "commit 4")
}

// Who knows that the saga was committed says so, also if others cannot be asked.
func TestKnownCommitDecides(t *testing.T) {
	n := newNet(t)
	for _, p := range []topology.IncarnationID{1, 2} {
		n.nodes[p].Handle(&engine.SagaRequest{
			Kind: engine.RequestRun, Saga: 7, Attempt: 1, Round: 1, Now: n.now, Participants: []topology.IncarnationID{1, 2, coordinator},
			Work: []engine.Work{{Shard: 3, Epoch: 1}},
		})
	}
	n.end(2, engine.RequestCommit, 1)
	n.status[coordinator] = Unreachable
	n.tick(resolveInterval)
	n.did(1, "run 3", "commit 3")
}

// Nothing is left of a process that is gone.
func TestGoneCoordinatorIsForgotten(t *testing.T) {
	n := newNet(t)
	n.run(1, 1, 1, true, 3)
	n.end(1, engine.RequestCommit, 1)
	n.status[coordinator] = Gone
	n.tick(outcomeRetention)
	n.tick(outcomeRetention)
	if s := n.nodes[1].stripe(7); len(s.live) > 0 || len(s.eras) > 0 {
		t.Errorf("%d participants and %d eras are left", len(s.live), len(s.eras))
	}
}

// Outcomes are forgotten two eras later, but for those that a participant may still ask for.
func TestEras(t *testing.T) {
	n := newNet(t)
	n.run(1, 1, 1, true, 3)
	n.end(1, engine.RequestCommit, 1)
	if !n.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestCommit, Saga: 7, Attempt: 1, EndOptions: engine.EndOptions{RetainOutcome: true}}).OutcomeRetained {
		t.Error("it does not say that it keeps the outcome")
	}
	n.end(1, engine.RequestCommit, 1) // the order from before, which comes late
	live := func() int { return len(n.nodes[1].stripe(7).live) }
	other := func(era uint32) { // of the same stripe
		id := engine.SagaID(8)
		for n.nodes[1].stripe(id) != n.nodes[1].stripe(7) {
			id++
		}
		n.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestRun, Saga: id, Attempt: 1, Round: 1, Era: era, Work: []engine.Work{{Shard: 1, Epoch: 1}}})
		n.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestCommit, Saga: id, Attempt: 1, Era: era, EndOptions: engine.EndOptions{NoResponse: true}})
	}
	if other(2); live() != 1 {
		t.Fatal("an outcome that was to be kept is forgotten")
	}
	n.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestCommit, Saga: 7, Attempt: 1, Era: 2, EndOptions: engine.EndOptions{NoResponse: true}})
	if other(3); live() != 1 {
		t.Fatal("it is forgotten after one era")
	}
	if other(4); live() != 0 {
		t.Fatal("it is never forgotten")
	}
	n.expect("an order of two eras ago", n.run(1, 1, 1, false, 3), "")
}

// The vote of a coordinator's node that is down is inferred from the other votes, so it cannot be inferred if one of
// those was lost. That vote may have been a No, after which the coordinator's node has aborted.
func TestCoordinatorVoteIsNotInferredFromALostVote(t *testing.T) {
	n := newNet(t)
	n.nodes[1].Handle(&engine.SagaRequest{
		Kind: engine.RequestRun, Saga: 7, Attempt: 1, Round: 1, Now: n.now, Participants: []topology.IncarnationID{1, 2, coordinator},
		Work: []engine.Work{{Shard: 3, Epoch: 1}},
	})
	n.status[coordinator], n.status[2] = Down, Down
	n.tick(resolveInterval)
	n.status[2] = Gone
	n.tick(resolveInterval)
	n.tick(resolveInterval)
	n.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestVoteNo, Saga: 7, Attempt: 1, From: coordinator})
	n.did(1, "run 3", "abort 3")
}
