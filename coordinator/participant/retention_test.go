package participant

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// An outcome is retained for a participant that has just returned from a long absence and has not asked for it yet.
func TestOutcomeIsRetainedAfterMemberReturns(t *testing.T) {
	c := newTestCluster(t).withLogs()
	c.tick(1)
	c.run(1, 1, 1, true, 3)
	c.run(2, 1, 1, true, 4)
	c.end(1, engine.RequestCommit, 1)
	two := c.restart(2)
	c.nodes[two].Suspend()
	c.status[coordinator], c.status[two], c.missing = Gone, Down, true
	c.tick(outcomeRetention - 2*reminderInterval)
	c.status[two], c.missing = Up, false
	c.tick(2 * reminderInterval) // The returning node's shards have not opened yet.
	c.nodes[two].Resume()
	c.settle()
	c.expectTasks(1, "run 3", "commit 3")
	c.expectTasks(two, "commit 4")
}

// The participant on the coordinator's node counts as a yes once that node is down. After preparing, it must therefore
// not vote no while it is confirming its locks, because the others might never receive that vote.
func TestNoRefusalWhileConfirming(t *testing.T) {
	c := newTestCluster(t)
	for _, host := range c.nodes {
		host.coordinatorOf = func(engine.SagaID) topology.IncarnationID { return 1 }
	}
	c.run(1, 1, 1, true, 3)
	c.run(2, 1, 1, true, 4)
	c.nodes[1].busyShards[3] = true
	c.run(1, 1, 2, false)
	c.status[2] = Unreachable // The response is lost.
	c.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestQueryVote, Saga: 7, Attempt: 1, From: 2, Now: c.now})
	c.status[1], c.status[2] = Down, Up
	c.now += resolveInterval
	c.nodes[2].Tick(c.now)
	c.expectTasks(2, "run 4", "commit 4")
	c.nodes[1].Handle(&engine.SagaRequest{Kind: engine.RequestResolve, Saga: 7, Attempt: 1})
	c.now += coordinatorTimeout
	c.nodes[1].Tick(c.now) // Participant 1 does not abort on its own either.
	c.expectTasks(1, "run 3", "run 3")

	host := c.nodes[1]
	completeTask(host.waitingTasks[0])
	host.waitingTasks[0].Done(host.waitingTasks[0])
	c.expect("commit", c.end(1, engine.RequestCommit, 1), "committed")
	c.expectTasks(1, "commit 3")
}
