package commit

import (
	"fmt"

	"github.com/troupedb/troupe/shard/engine"
)

// check panics if an action violates one of the coordinator's invariants:
//
//   - I10. A node is sent each round once, and only after it has run the previous one. The home is asked to decide only
//     after every node has run the round that asked for its votes.
//   - I11. Once the home has been asked to decide, nothing is aborted unless the home refuses.
//   - I12. An attempt that writes and involves another node tells nobody that it has committed until the home has
//     stored the decision.
//   - I13. An attempt reports at most one outcome. It is retried or reported as failed only if it has aborted and can
//     no longer commit.
func (a *Attempt) check(action Action) {
	sends := func(kind engine.RequestKind) bool { return action.Request != nil && action.Request.Kind == kind }
	mayBeStored := a.home.decision == requested || a.home.decision == stored
	switch {
	case sends(engine.RequestRun):
		n := &a.nodes[a.recipient]
		a.assert(n.round == n.completedRound+1, "I10: a round is sent before the previous one has run")
	case sends(engine.RequestDecide):
		for i := range a.nodes {
			n := &a.nodes[i]
			voted := n.completedRound == n.round && (n.holds == holdsPrepared || n.round > 0 && a.sharesHomeLog(n))
			a.assert(voted, "I10: the home is asked to decide before all nodes have voted")
		}
	case sends(engine.RequestAbort), sends(engine.RequestCancel):
		a.assert(!mayBeStored, "I11: an abort is sent although the home may have stored the decision")
	case sends(engine.RequestCommit), action.Kind == SendMessage, action.Kind == ReportCommitted:
		needsDecision := a.writes && a.involvesOtherNodes()
		a.assert(a.cause == notAborted && (!needsDecision || a.home.decision == stored),
			"I12: a commit is announced without a decision")
	case action.Kind == ReportFailed, action.Kind == Retry, action.Kind == RetryLater:
		mayCommit := mayBeStored || a.cause == notAborted || a.mostHeld() == holdsPreparedAfterAbort
		a.assert(!mayCommit, "I13: an attempt that may commit is said to have had no effect")
	}
}

func (a *Attempt) assert(holds bool, violation string) {
	if !holds {
		panic(fmt.Sprintf("commit: %s (saga %d, attempt %d, %v)", violation, a.cfg.Saga, a.cfg.Number, a.state))
	}
}
