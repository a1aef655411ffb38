package commit

import (
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/shard/txn"
)

const (
	// repeatTicks is the number of ticks after which an unanswered round is probed, and an unanswered abort is resent.
	// The first tick does not suffice, because it may directly follow the request.
	repeatTicks = 2
	// silenceMillis is how long a node or a home may be silent before the attempt is aborted, so that a broken link
	// does not keep the saga's other keys locked. It doubles each time, so that a slow node eventually succeeds.
	silenceMillis = 1200
	// homeTimeoutMillis is how long a saga keeps looking for a home, and how long a remote home may take to respond to
	// a RequestDecide.
	homeTimeoutMillis = 10_000
	// confirmAfterMillis is the age from which a read-only attempt must confirm its locks. See mustConfirmLocks.
	confirmAfterMillis = catalog.MinRestartTime
)

// mustConfirmLocks reports whether a read-only attempt may have lost a lock. Such an attempt is atomic only if it held
// all of its locks at one point in time. Because it does not prepare, it can lose a lock without being notified: a
// participant's node restarts or is failed over, or it gives up on a silent coordinator. In each case more than
// confirmAfterMillis pass before the keys can be written, so only a slower attempt has to confirm its locks.
func (a *Attempt) mustConfirmLocks() bool {
	return !a.writes && len(a.nodes) > 1 && len(a.participants) > 0 &&
		a.cfg.Env.Elapsed()-a.began >= confirmAfterMillis
}

// Tick keeps the transaction pending, follows up on unanswered requests, and gives up on silent nodes. It must be
// called about every txn.TickMillis.
func (a *Attempt) Tick() {
	a.tickHome()
	for i := range a.nodes {
		a.tickNode(&a.nodes[i])
	}
}

func (a *Attempt) tickHome() {
	if !a.id.IsZero() && (a.state.mayAbort() || a.state == deciding) && a.home.due == nothingDue {
		a.home.due = keepPendingDue
	}
	switch {
	case a.state == beginning && a.homeIsRemote():
		a.abortIfSilent(&a.home.silentSince)
	case a.state == deciding && a.homeIsRemote():
		if a.cfg.Env.Elapsed()-a.startOfSilence(&a.home.silentSince) > homeTimeoutMillis {
			a.giveUp()
		}
	}
}

func (a *Attempt) tickNode(n *node) {
	remote := n.member != a.topo.Self
	switch {
	case n.state == nodeAborting:
		n.ticks++
	case n.isInRound():
		if n.ticks++; n.ticks >= repeatTicks && remote {
			a.abortIfSilent(&n.silentSince)
		}
	case remote && n.holds != holdsNothing && a.WaitsForLocks():
		// The wounds of a silent node would not arrive, so the attempt might be deadlocked. A node that can reach the
		// coordinator sends ResponseIdle regularly.
		a.abortIfSilent(&n.silentSince)
	}
}

// startOfSilence returns *since. If that is 0, the silence begins now.
func (a *Attempt) startOfSilence(since *int64) int64 {
	if *since == 0 {
		*since = a.cfg.Env.Elapsed()
	}
	return *since
}

func (a *Attempt) abortIfSilent(since *int64) {
	if a.recordIfTimedOut(a.startOfSilence(since)) {
		a.Abort(TimedOut)
	}
}

// recordIfTimedOut reports whether the attempt's timeout has passed since the given time. If so, it doubles the timeout
// of the next attempt.
func (a *Attempt) recordIfTimedOut(since int64) bool {
	if a.cfg.Env.Elapsed()-since < silenceMillis<<a.cfg.Timeouts {
		return false
	}
	a.cfg.Timeouts = min(a.cfg.Timeouts+1, txn.MaxTimeouts)
	return true
}

// Timeouts returns how many of the saga's attempts have timed out so far. It is at most txn.MaxTimeouts.
func (a *Attempt) Timeouts() int { return a.cfg.Timeouts }
