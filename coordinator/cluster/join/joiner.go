package join

import (
	"errors"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
)

// Timings, in milliseconds of monotonic time.
const (
	// retryInterval is the longest pause between two requests. Most refusals end with a change that the node observes,
	// but a new node has no catalog to observe, and some refusals depend on the leader's timers.
	retryInterval = 100
	// catalogTimeout is how long a node whose request was accepted waits to receive the catalog before it asks again.
	catalogTimeout = 3000
	// ClusterGoneTimeout is how long a node without data waits to see a member before it gives up on the cluster. It
	// exceeds the time for which gossip may mistake a busy node for a failed one.
	ClusterGoneTimeout = 5000
)

// Observation is what a node knows about the cluster from gossip and from its own copy of the catalog.
type Observation struct {
	Epoch  uint64 // the catalog epoch that the node has applied
	Leader uint64 // the Raft ID of the catalog's leader, or 0 if it is unknown
	// Listed is set if the catalog lists the node's current incarnation.
	Listed bool
	// MemberAlive is set if gossip shows a live node that belongs to a cluster.
	MemberAlive bool
	// HasData is set if the node has the cluster's catalog, or some of its shards.
	HasData bool
	// Replaced is set if a recovery has replaced the cluster to which the node's catalog belongs.
	Replaced bool
	// Log says whether the node's Raft log is an older copy, with which it cannot follow the catalog.
	Log consensus.LogCondition
}

// Step is what the caller must do next: a Request, Wait, RollBack, MoveAside, Joined, StartOver, ResetLog or Fail.
type Step interface{ step() }

// Request asks the caller to propose the node's join or bootstrap entry, and to call OnResponse with the outcome.
type Request struct{}

// Wait asks the caller to call Observe at the time Until, or as soon as the observation changes. Until is at most
// retryInterval away, so that the caller can keep reporting what the node waits for.
type Wait struct {
	Until int64
	// Cause is why the last request has failed. It is nil if that was accepted, or if there has been none.
	Cause error
	// Detail lists the nodes that the join is waiting for. It is nil if the leader's response did not include them.
	Detail *catalog.JoinWait
}

// RollBack asks the caller to roll the node's logs back to Limits, and then to call Observe.
type RollBack struct{ Limits []catalog.LogPosition }

// MoveAside asks the caller to set aside data that the cluster has abandoned, and then to call Observe.
type MoveAside struct{}

// Joined means that the node is a member.
type Joined struct{}

// StartOver means that the cluster no longer exists. The node must discard its catalog and look for another cluster.
type StartOver struct{}

// ResetLog asks the caller to replace its outdated Raft log with an empty one, and then to call Observe.
type ResetLog struct{}

// ErrLogOutdated is the Cause of a Wait while the node does not know yet whether the quorum needs its outdated log.
var ErrLogOutdated = errors.New("the catalog log is an older copy")

// Fail means that the cluster will never admit the node as it is configured.
type Fail struct{ Refusal catalog.Refusal }

func (Request) step()   {}
func (Wait) step()      {}
func (RollBack) step()  {}
func (MoveAside) step() {}
func (Joined) step()    {}
func (StartOver) step() {}
func (ResetLog) step()  {}
func (Fail) step()      {}

type state uint8

const (
	starting   state = iota // the first request is not due yet
	requesting              // a request is in progress
	retrying                // the last request has failed, or was refused for a reason that will pass
	accepted                // the last request was accepted, but the node's catalog does not show that yet
	done
)

// Joiner takes one node through one attempt to join or bootstrap a cluster. It is not safe for concurrent use.
type Joiner struct {
	state        state
	bootstrap    bool
	dueAt        int64             // when the next request is due
	requestedOn  Observation       // the observation that led to the last request
	cause        error             // see Wait.Cause
	detail       *catalog.JoinWait // see Wait.Detail
	memberSeenAt int64
}

// New returns the Joiner of a node that joins a cluster. exclusiveSince is the time since which no other process can
// have used the node's directory and control port.
func New(exclusiveSince, now int64) *Joiner {
	return &Joiner{dueAt: exclusiveSince + catalog.MinRestartTime, memberSeenAt: now}
}

// NewBootstrap returns the Joiner of a node that creates a cluster.
func NewBootstrap() *Joiner { return &Joiner{bootstrap: true} }

// Accepted reports whether the node is only waiting to receive the catalog.
func (j *Joiner) Accepted() bool { return j.state == accepted }

// Observe returns the next step, given what the node knows now.
func (j *Joiner) Observe(o Observation, now int64) Step {
	if o.MemberAlive || j.bootstrap {
		j.memberSeenAt = now
	}
	switch {
	case o.Replaced, !o.HasData && now-j.memberSeenAt > ClusterGoneTimeout:
		j.state = done
		return StartOver{}
	case o.Listed:
		j.state = done
		return Joined{}
	case o.Log == consensus.LogDispensable:
		j.state, j.dueAt = retrying, now // The catalog has to learn the new Raft ID, even if it has accepted the node.
		return ResetLog{}
	case o.Log == consensus.LogOutdated:
		return Wait{Until: now + retryInterval, Cause: ErrLogOutdated}
	case now >= j.dueAt, j.state == retrying && o != j.requestedOn:
		j.state, j.requestedOn = requesting, o
		return Request{}
	}
	return Wait{Until: min(j.dueAt, now+retryInterval), Cause: j.cause, Detail: j.detail}
}

// OnResponse returns the next step after a Request. err is not nil if no leader has responded.
func (j *Joiner) OnResponse(r catalog.Result, err error, now int64) Step {
	if err == nil {
		err = r.Err()
	}
	j.state, j.dueAt, j.cause, j.detail = retrying, now+retryInterval, err, r.Wait
	var refusal catalog.Refusal
	switch {
	case err == nil:
		j.state, j.dueAt = accepted, now+catalogTimeout
	case !errors.As(err, &refusal) || isTemporary(refusal):
	case refusal == catalog.RollbackRequired:
		j.dueAt = now
		return RollBack{r.Limits}
	case refusal == catalog.DataAbandoned:
		j.dueAt = now
		return MoveAside{}
	default:
		j.state = done
		return Fail{refusal}
	}
	return Wait{Until: now + retryInterval, Cause: j.cause, Detail: j.detail}
}

// isTemporary reports whether the same request may be accepted later.
func isTemporary(r catalog.Refusal) bool {
	return r == catalog.NoCluster || r == catalog.AwaitingPeers || r == catalog.PreviousMayServe ||
		r == catalog.FailoverPending
}
