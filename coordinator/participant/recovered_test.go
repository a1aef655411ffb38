package participant

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// withLogs gives each process a log whose records commit immediately.
func (c *testCluster) withLogs() *testCluster {
	for _, host := range c.nodes {
		host.log = changelog.New()
		host.log.AddReader(func(r *changelog.Reader, records []byte, end uint64) {
			host.disk = append(host.disk, records...)
			r.Commit(end)
		})
	}
	return c
}

// restart replaces incarnation p with incarnation p+10, which recovers from its log.
func (c *testCluster) restart(p topology.IncarnationID) topology.IncarnationID {
	c.t.Helper()
	prev, next := c.nodes[p], p+10
	host := &node{cluster: c, self: next, busyShards: map[int]bool{}, log: changelog.New()}
	host.Participants = New(host, 0, func(engine.SagaID) topology.IncarnationID { return coordinator })
	prev.log.Flush()
	prepared := map[changelog.Saga]*PrepareRecord{}
	if err := changelog.Each(prev.disk, func(r *changelog.Record) (err error) {
		switch r.Kind {
		case changelog.Prepared:
			prepared[r.Saga], err = ParsePrepareRecord(r.Saga, r.Metadata)
		case changelog.Committed:
			host.RestoreCommitted(r.Saga, c.now)
			fallthrough
		case changelog.Aborted:
			delete(prepared, r.Saga)
		}
		return err
	}); err != nil {
		c.t.Fatal(err)
	}
	for _, prev := range prepared {
		host.Restore(prev, c.now)
	}
	delete(c.nodes, p)
	for old, successor := range c.successors {
		if successor == p {
			c.successors[old] = next
		}
	}
	c.nodes[next], c.successors[p], c.status[p] = host, next, Gone
	return next
}

func (c *testCluster) settle() {
	for range 4 {
		c.tick(resolveInterval)
	}
}

// Prepared participants commit after both have restarted, whatever the status of the coordinator.
func TestPreparedSurvivesRestart(t *testing.T) {
	for _, status := range []Status{Up, Unreachable, Down, Gone} {
		c := newTestCluster(t).withLogs()
		c.run(1, 1, 1, true, 3)
		c.run(2, 1, 1, true, 4, 5)
		c.status[coordinator] = status
		one, two := c.restart(1), c.restart(2)
		c.settle()
		c.expectTasks(one, "commit 3")
		c.expectTasks(two, "commit 4", "commit 5")
	}
}

// An unprepared participant is lost in a restart, so no participant commits.
func TestUnpreparedVotesNoAfterRestart(t *testing.T) {
	c := newTestCluster(t).withLogs()
	c.run(1, 1, 1, true, 3)
	c.run(2, 1, 1, false, 4)
	one, two := c.restart(1), c.restart(2)
	c.settle()
	c.expectTasks(one, "abort 3")
	c.expectTasks(two)
	c.expect("the coordinator's abort", c.end(one, engine.RequestAbort, 1), "aborted")
	c.expect("the coordinator's abort", c.end(two, engine.RequestAbort, 1), "aborted")
}

// Participants wait for another participant that is down, because its log may hold a vote.
func TestWaitsForDownParticipant(t *testing.T) {
	for _, prepared := range []bool{true, false} {
		c := newTestCluster(t).withLogs()
		c.run(1, 1, 1, true, 3)
		c.run(2, 1, 1, prepared, 4)
		c.status[coordinator], c.status[2], c.missing = Gone, Down, true
		c.settle()
		c.expectTasks(1, "run 3")
		two := c.restart(2)
		c.missing = false
		c.settle()
		if prepared {
			c.expectTasks(1, "commit 3")
			c.expectTasks(two, "commit 4")
		} else {
			c.expectTasks(1, "abort 3")
			c.expectTasks(two)
		}
	}
}

// A participant that committed on the coordinator's request still knows the outcome after a restart.
func TestOutcomeSurvivesRestart(t *testing.T) {
	c := newTestCluster(t).withLogs()
	c.run(1, 1, 1, true, 3)
	c.run(2, 1, 1, true, 4)
	c.expect("commit", c.end(1, engine.RequestCommit, 1), "committed")
	c.status[coordinator], c.status[2], c.missing = Gone, Down, true
	one := c.restart(1)
	c.tick(2 * outcomeRetention) // The other participant stays down for a long time.
	c.tick(outcomeRetention)
	c.expect("a late abort", c.end(one, engine.RequestAbort, 1), "committed")
	two := c.restart(2)
	c.missing = false
	c.settle()
	c.expectTasks(one)
	c.expectTasks(two, "commit 4")
	c.tick(outcomeRetention)
	c.tick(outcomeRetention)
	for _, host := range c.nodes {
		if s := host.stripe(7); len(s.live) > 0 || len(s.committed) > 0 {
			t.Errorf("incarnation %d still remembers %d participants and %d outcomes",
				host.self, len(s.live), len(s.committed))
		}
	}
}

// A forward clock jump does not expire an outcome, whether the outcome is from this incarnation or a previous one.
func TestOutcomeSurvivesClockJump(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		c := newTestCluster(t).withLogs()
		c.run(1, 1, 1, true, 3)
		c.run(2, 1, 1, true, 4)
		c.expect("commit", c.end(1, engine.RequestCommit, 1), "committed")
		if c.status[coordinator] = Gone; restarts {
			c.restart(1)
		}
		two := c.restart(2)
		c.tick(1)
		c.now += 2 * outcomeRetention
		c.settle()
		c.expectTasks(two, "commit 4")
	}
}

// A participant that may have voted yes before a restart ignores the coordinator's abort.
func TestYesVoteBindsSuccessor(t *testing.T) {
	c := newTestCluster(t).withLogs()
	c.run(1, 1, 1, true, 3)
	c.run(2, 1, 1, true, 4)
	c.status[coordinator] = Unreachable
	c.now += resolveInterval
	c.nodes[2].Tick(c.now) // Participant 1 votes yes, so 2 commits.
	c.status[coordinator] = Up
	one := c.restart(1)
	c.expect("abort", c.end(one, engine.RequestAbort, 1), "")
	c.settle()
	c.expectTasks(one, "commit 3")
}

// A prepare record is parsed completely or rejected.
func TestParsePrepareRecord(t *testing.T) {
	c := newTestCluster(t).withLogs()
	c.run(1, 1, 1, true, 3, 400)
	c.nodes[1].log.Flush()
	if err := changelog.Each(c.nodes[1].disk, func(r *changelog.Record) error {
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

// An outcome that was decided before the first tick is retained like any other.
func TestOutcomeBeforeTheFirstTick(t *testing.T) {
	c := newTestCluster(t)
	c.run(1, 1, 1, true, 3)
	c.run(2, 1, 1, true, 4)
	c.end(1, engine.RequestCommit, 1)
	c.status[coordinator] = Gone
	c.nodes[1].Tick(c.now)
	c.settle()
	c.expectTasks(2, "run 4", "commit 4")
}

// While a participant that still has to vote is down, the saga's keys are marked as in doubt, so that commands do not
// wait for them.
func TestKeysAreInDoubtWhileVoterIsDown(t *testing.T) {
	c := newTestCluster(t)
	c.run(1, 1, 1, true, 3)
	c.run(2, 1, 1, true, 4)
	c.status[coordinator], c.status[2] = Gone, Down
	for range pollsBeforeInDoubt + 5 {
		c.tick(resolveInterval)
	}
	c.expectTasks(1, "run 3", "doubt 3")
}
