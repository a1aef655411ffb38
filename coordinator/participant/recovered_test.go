package participant

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// withLogs gives each process a log whose records commit immediately.
func (n *testCluster) withLogs() *testCluster {
	for _, m := range n.nodes {
		m.log = changelog.New()
		m.log.AddReader(func(r *changelog.Reader, records []byte, end uint64) {
			m.disk = append(m.disk, records...)
			r.Commit(end)
		})
	}
	return n
}

// restart replaces incarnation p with incarnation p+10, which recovers from its log.
func (n *testCluster) restart(p topology.IncarnationID) topology.IncarnationID {
	n.t.Helper()
	prev, next := n.nodes[p], p+10
	m := &node{cluster: n, self: next, busyShards: map[int]bool{}, log: changelog.New()}
	m.Participants = New(m, 0, func(engine.SagaID) topology.IncarnationID { return coordinator })
	prev.log.Flush()
	prepared := map[changelog.Saga]*PrepareRecord{}
	if err := changelog.Each(prev.disk, func(r *changelog.Record) (err error) {
		switch r.Kind {
		case changelog.Prepared:
			prepared[r.Saga], err = ParsePrepareRecord(r.Saga, r.Metadata)
		case changelog.Committed:
			m.RestoreCommitted(r.Saga, n.now)
			fallthrough
		case changelog.Aborted:
			delete(prepared, r.Saga)
		}
		return err
	}); err != nil {
		n.t.Fatal(err)
	}
	for _, prev := range prepared {
		m.Restore(prev, n.now)
	}
	delete(n.nodes, p)
	for old, successor := range n.successors {
		if successor == p {
			n.successors[old] = next
		}
	}
	n.nodes[next], n.successors[p], n.status[p] = m, next, Gone
	return next
}

func (n *testCluster) settle() {
	for range 4 {
		n.tick(resolveInterval)
	}
}

// Prepared participants commit after both have restarted, whatever the status of the coordinator.
func TestPreparedSurvivesRestart(t *testing.T) {
	for _, status := range []Status{Up, Unreachable, Down, Gone} {
		n := newTestCluster(t).withLogs()
		n.run(1, 1, 1, true, 3)
		n.run(2, 1, 1, true, 4, 5)
		n.status[coordinator] = status
		one, two := n.restart(1), n.restart(2)
		n.settle()
		n.expectTasks(one, "commit 3")
		n.expectTasks(two, "commit 4", "commit 5")
	}
}

// An unprepared participant is lost in a restart, so no participant commits.
func TestUnpreparedVotesNoAfterRestart(t *testing.T) {
	n := newTestCluster(t).withLogs()
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, false, 4)
	one, two := n.restart(1), n.restart(2)
	n.settle()
	n.expectTasks(one, "abort 3")
	n.expectTasks(two)
	n.expect("the coordinator's abort", n.end(one, engine.RequestAbort, 1), "aborted")
	n.expect("the coordinator's abort", n.end(two, engine.RequestAbort, 1), "aborted")
}

// A participant that is down with its log is waited for.
func TestWaitsForDownParticipant(t *testing.T) {
	for _, prepared := range []bool{true, false} {
		n := newTestCluster(t).withLogs()
		n.run(1, 1, 1, true, 3)
		n.run(2, 1, 1, prepared, 4)
		n.status[coordinator], n.status[2], n.missing = Gone, Down, true
		n.settle()
		n.expectTasks(1, "run 3")
		two := n.restart(2)
		n.missing = false
		n.settle()
		if prepared {
			n.expectTasks(1, "commit 3")
			n.expectTasks(two, "commit 4")
		} else {
			n.expectTasks(1, "abort 3")
			n.expectTasks(two)
		}
	}
}

// A participant that committed on the coordinator's request still knows the outcome after a restart.
func TestOutcomeSurvivesRestart(t *testing.T) {
	n := newTestCluster(t).withLogs()
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, true, 4)
	n.expect("commit", n.end(1, engine.RequestCommit, 1), "committed")
	n.status[coordinator], n.status[2], n.missing = Gone, Down, true
	one := n.restart(1)
	n.tick(2 * outcomeRetention) // The other participant stays down for a long time.
	n.tick(outcomeRetention)
	n.expect("a late abort", n.end(one, engine.RequestAbort, 1), "committed")
	two := n.restart(2)
	n.missing = false
	n.settle()
	n.expectTasks(one)
	n.expectTasks(two, "commit 4")
	n.tick(outcomeRetention)
	n.tick(outcomeRetention)
	for _, m := range n.nodes {
		if s := m.stripe(7); len(s.live) > 0 || len(s.committed) > 0 {
			t.Errorf("incarnation %d still remembers %d participants and %d outcomes",
				m.self, len(s.live), len(s.committed))
		}
	}
}

// A forward clock jump does not expire an outcome, whether it is from this incarnation or a previous one.
func TestOutcomeSurvivesClockJump(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		n := newTestCluster(t).withLogs()
		n.run(1, 1, 1, true, 3)
		n.run(2, 1, 1, true, 4)
		n.expect("commit", n.end(1, engine.RequestCommit, 1), "committed")
		if n.status[coordinator] = Gone; restarts {
			n.restart(1)
		}
		two := n.restart(2)
		n.tick(1)
		n.now += 2 * outcomeRetention
		n.settle()
		n.expectTasks(two, "commit 4")
	}
}

// A participant that may have voted yes before a restart ignores the coordinator's abort.
func TestYesVoteBindsSuccessor(t *testing.T) {
	n := newTestCluster(t).withLogs()
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, true, 4)
	n.status[coordinator] = Unreachable
	n.now += resolveInterval
	n.nodes[2].Tick(n.now) // Participant 1 votes yes, so 2 commits.
	n.status[coordinator] = Up
	one := n.restart(1)
	n.expect("abort", n.end(one, engine.RequestAbort, 1), "")
	n.settle()
	n.expectTasks(one, "commit 3")
}

// A prepare record is parsed completely or rejected.
func TestParsePrepareRecord(t *testing.T) {
	n := newTestCluster(t).withLogs()
	n.run(1, 1, 1, true, 3, 400)
	n.nodes[1].log.Flush()
	if err := changelog.Each(n.nodes[1].disk, func(r *changelog.Record) error {
		p, err := ParsePrepareRecord(r.Saga, r.Metadata)
		if err != nil || !slices.Equal(p.Participants, []topology.IncarnationID{1, 2}) || len(p.Locks) != 2 ||
			len(p.Locks[400]) != 1 || p.Locks[3][0].Name != "a key" {
			t.Errorf("%+v, %v", p, err)
		}
		for i := range r.Metadata {
			// These prefixes end just before a lock, so they are valid.
			if _, err := ParsePrepareRecord(r.Saga, r.Metadata[:i]); err == nil && i != 4 && i != 4+8 {
				t.Errorf("a prefix of %d of %d bytes was accepted", i, len(r.Metadata))
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// An outcome from before the first tick is retained like any other.
func TestOutcomeBeforeTheFirstTick(t *testing.T) {
	n := newTestCluster(t)
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, true, 4)
	n.end(1, engine.RequestCommit, 1)
	n.status[coordinator] = Gone
	n.nodes[1].Tick(n.now)
	n.settle()
	n.expectTasks(2, "run 4", "commit 4")
}

// While a participant whose vote is needed is down, the saga's keys are marked as in doubt so that commands do not wait
// for them.
func TestKeysAreInDoubtWhileVoterIsDown(t *testing.T) {
	n := newTestCluster(t)
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, true, 4)
	n.status[coordinator], n.status[2] = Gone, Down
	for range pollsBeforeInDoubt + 5 {
		n.tick(resolveInterval)
	}
	n.expectTasks(1, "run 3", "doubt 3")
}
