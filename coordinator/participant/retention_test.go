package participant

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// An outcome is retained when a long-missing participant has just returned but has not asked for it yet.
func TestOutcomeIsRetainedAfterMemberReturns(t *testing.T) {
	n := newTestCluster(t).withLogs()
	n.tick(1)
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, true, 4)
	n.end(1, engine.RequestCommit, 1)
	two := n.restart(2)
	n.nodes[two].Suspend()
	n.status[coordinator], n.status[two], n.missing = Gone, Down, true
	n.tick(outcomeRetention - 2*reminderInterval)
	n.status[two], n.missing = Up, false
	n.tick(2 * reminderInterval) // Its shards have not opened yet.
	n.nodes[two].Resume()
	n.settle()
	n.expectTasks(1, "run 3", "commit 3")
	n.expectTasks(two, "commit 4")
}

// The participant on the coordinator's node counts as a yes once that node is down. After preparing, it must therefore
// not vote no while it is confirming its locks, because that vote could be lost.
func TestNoRefusalWhileConfirming(t *testing.T) {
	n := newTestCluster(t)
	for _, m := range n.nodes {
		m.coordinatorOf = func(engine.SagaID) topology.IncarnationID { return 1 }
	}
	n.run(1, 1, 1, true, 3)
	n.run(2, 1, 1, true, 4)
	n.nodes[1].busyShards[3] = true
	n.run(1, 1, 2, false)
	n.status[2] = Unreachable // The response is lost.
	n.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestQueryVote, Saga: 7, Attempt: 1, From: 2, Now: n.now})
	n.status[1], n.status[2] = Down, Up
	n.now += resolveInterval
	n.nodes[2].Tick(n.now)
	n.expectTasks(2, "run 4", "commit 4")
	n.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestResolve, Saga: 7, Attempt: 1})
	n.now += coordinatorTimeout
	n.nodes[1].Tick(n.now) // It does not abort on its own either.
	n.expectTasks(1, "run 3", "run 3")

	m := n.nodes[1]
	completeTask(m.busy[0])
	m.busy[0].Done(m.busy[0])
	n.expect("commit", n.end(1, engine.RequestCommit, 1), "committed")
	n.expectTasks(1, "commit 3")
}
