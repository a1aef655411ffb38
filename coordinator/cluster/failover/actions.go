package failover

import "github.com/troupedb/troupe/actors/topology"

// Action is a step that the caller must perform: a ConfirmQuorum, SendSeal, SetTimer or Respond.
type Action interface{ isAction() }

// ConfirmQuorum asks the caller to check with a quorum that this node leads the catalog. The caller must pass the
// result to Leader.OnQuorum within a bounded time.
type ConfirmQuorum struct{ Attempt Attempt }

// SendSeal asks the caller to seal the log on a replica, and to call Leader.OnReport or Leader.OnFailure with the
// result. A result is of no use after MaxWaitMillis.
type SendSeal struct {
	Attempt Attempt
	To      topology.IncarnationID
}

// SetTimer asks the caller to call Leader.OnTimer after the given number of milliseconds.
type SetTimer struct {
	Attempt Attempt
	Millis  int64
}

// Respond ends a request. Every request receives exactly one.
type Respond struct {
	Request uint64 // see Request.ID
	// Reports may be empty, and may lack the request's candidate. It is shared, so the caller must not modify it.
	Reports Reports
	// Err is ErrNoQuorum or ErrTooManyRequests if the request has not sealed anything, and nil otherwise.
	Err error
}

func (ConfirmQuorum) isAction() {}
func (SendSeal) isAction()      {}
func (SetTimer) isAction()      {}
func (Respond) isAction()       {}
