package failover

import (
	"errors"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

const (
	// replicaWaitMillis is how long a seal waits for a replica that is up but is not needed. A replica that misses the
	// seal needs a full sync, and until then the shards tolerate one failure fewer.
	replicaWaitMillis = 1000
	// MaxWaitMillis is how long a seal waits for the candidates of a shard if none of them has reported.
	MaxWaitMillis = 2000
	// maxRequests limits the requests that share one seal.
	maxRequests = 64
)

// Errors in a Respond.
var (
	ErrNoQuorum        = errors.New("cannot seal a log: this node is not confirmed as the catalog's leader")
	ErrTooManyRequests = errors.New("too many requests are waiting for the same log to be sealed")
)

// Log identifies one version of a primary's log. See topology.Member.LogVersion.
type Log struct {
	Primary topology.IncarnationID
	Version uint64
}

// Attempt identifies one seal of a log, so that a later seal ignores its late events.
type Attempt struct {
	Log
	Number uint64
}

// Replica is a member of a log's in-sync set.
type Replica struct {
	ID topology.IncarnationID
	// Down is set if the replica's heartbeats have stopped. It is sealed too, but is waited for only if needed.
	Down bool
}

// Request asks for a log to be sealed.
type Request struct {
	ID       uint64 // chosen by the caller, and returned in Respond
	Log      Log
	Replicas []Replica // the in-sync set in that version of the log
	// Needs has a list of candidates for each shard. The failover needs a report from one of each list.
	Needs [][]topology.IncarnationID
}

// Awaited returns the candidates of the shards for which none of the given reports is sufficient. The result may
// contain duplicates.
func (r *Request) Awaited(reports Reports) (candidates []topology.IncarnationID) {
	reporters := reports.Reporters()
	for _, need := range r.Needs {
		if !slices.ContainsFunc(need, func(id topology.IncarnationID) bool { return slices.Contains(reporters, id) }) {
			candidates = append(candidates, need...)
		}
	}
	return candidates
}

// state is the state of a seal. A seal passes through the states in order, and can end in any of them.
type state uint8

const (
	// confirming waits for a quorum. An isolated leader sees every primary as failed, and must not stop their commits.
	confirming state = iota
	// collecting waits for the replicas that are needed, and for the others that are up.
	collecting
	// awaitingCandidates waits only for the replicas that are needed, because replicaWaitMillis have passed.
	awaitingCandidates
)

func (s state) String() string {
	return [...]string{"confirming", "collecting", "awaiting candidates"}[s]
}

// seal is an attempt in progress.
//
// Invariant: no replica is in both pending and reports, and reports is empty in the state confirming.
type seal struct {
	attempt  Attempt
	state    state
	requests []Request
	pending  []Replica // the replicas that have neither reported nor failed
	reports  Reports
}

// Leader runs the seals of the catalog's leader, at most one for each version of a log. The zero value is ready to use.
// It is not safe for concurrent use.
type Leader struct {
	seals    map[Log]*seal
	attempts uint64
}

// Seal starts sealing a log, or adds the request to the seal that is in progress.
func (l *Leader) Seal(r Request) []Action {
	if s := l.seals[r.Log]; s != nil {
		if len(s.requests) == maxRequests {
			return []Action{Respond{Request: r.ID, Err: ErrTooManyRequests}}
		}
		s.requests = append(s.requests, r)
		return nil
	}
	if l.seals == nil {
		l.seals = map[Log]*seal{}
	}
	l.attempts++
	s := &seal{attempt: Attempt{r.Log, l.attempts}, requests: []Request{r}, pending: slices.Clone(r.Replicas)}
	l.seals[r.Log] = s
	return []Action{ConfirmQuorum{s.attempt}}
}

// OnQuorum receives the result of a ConfirmQuorum.
func (l *Leader) OnQuorum(a Attempt, confirmed bool) (actions []Action) {
	s := l.find(a)
	switch {
	case s == nil || s.state != confirming:
		return nil
	case !confirmed:
		return l.end(s, ErrNoQuorum)
	case len(s.pending) == 0:
		return l.end(s, nil)
	}
	s.state = collecting
	for _, replica := range s.pending {
		actions = append(actions, SendSeal{a, replica.ID})
	}
	return append(actions, SetTimer{a, replicaWaitMillis})
}

// OnReport receives a replica's response to a SendSeal.
func (l *Leader) OnReport(a Attempt, r Report) []Action {
	s := l.find(a)
	if s == nil || !s.removePending(r.Replica) {
		return nil
	}
	s.reports = append(s.reports, r)
	return l.endIfComplete(s)
}

// OnFailure ends the wait for a replica, because it is unreachable or has refused a SendSeal.
func (l *Leader) OnFailure(a Attempt, replica topology.IncarnationID) []Action {
	s := l.find(a)
	if s == nil || !s.removePending(replica) {
		return nil
	}
	return l.endIfComplete(s)
}

// OnTimer receives the expiry of a SetTimer.
func (l *Leader) OnTimer(a Attempt) []Action {
	s := l.find(a)
	if s == nil || s.state == confirming {
		return nil
	}
	if s.state == collecting {
		s.state = awaitingCandidates
		if !s.complete() {
			return []Action{SetTimer{a, MaxWaitMillis - replicaWaitMillis}}
		}
	}
	return l.end(s, nil)
}

// find returns the seal of the given attempt, or nil if it has ended.
func (l *Leader) find(a Attempt) *seal {
	if s := l.seals[a.Log]; s != nil && s.attempt == a {
		return s
	}
	return nil
}

func (l *Leader) endIfComplete(s *seal) []Action {
	if !s.complete() {
		return nil
	}
	return l.end(s, nil)
}

// end responds to all requests of a seal, and forgets it.
func (l *Leader) end(s *seal, err error) (actions []Action) {
	delete(l.seals, s.attempt.Log)
	for _, r := range s.requests {
		actions = append(actions, Respond{r.ID, s.reports, err})
	}
	return actions
}

// removePending records that a replica has responded, and reports whether a response from it was outstanding.
func (s *seal) removePending(id topology.IncarnationID) bool {
	i := slices.IndexFunc(s.pending, func(r Replica) bool { return r.ID == id })
	if i < 0 || s.state == confirming {
		return false
	}
	s.pending = slices.Delete(s.pending, i, i+1)
	return true
}

// complete reports whether none of the pending replicas is worth waiting for.
func (s *seal) complete() bool {
	var needed []topology.IncarnationID
	for _, r := range s.requests {
		needed = append(needed, r.Awaited(s.reports)...)
	}
	return !slices.ContainsFunc(s.pending, func(replica Replica) bool {
		return s.state == collecting && !replica.Down || slices.Contains(needed, replica.ID)
	})
}
