package commit

import (
	"slices"

	"github.com/troupedb/troupe/shard/engine"
)

// home is an attempt's state for the home of its transaction, or for the shard that it has asked to be the home.
type home struct {
	address
	shard       int
	candidates  int // the position from which nextHomeCandidate continues
	due         homeRequest
	decision    decision
	silentSince int64 // when a tick first found the RequestBegin or RequestDecide unanswered (Env.Elapsed), or 0
}

// toHome is the value of Attempt.recipient after a request to the home.
const toHome = -1

// homeRequest is the request that must be sent to the home next.
type homeRequest uint8

const (
	nothingDue homeRequest = iota
	beginDue
	keepPendingDue
	decideDue
	cancelDue
)

// decision is what has become of the RequestDecide. Only the assertions read it.
type decision uint8

const (
	notRequested decision = iota
	requested
	refused // The home has refused, or the request could not be sent.
	stored
)

// ask schedules a request whose response the attempt waits for.
func (h *home) ask(request homeRequest) { h.due, h.silentSince = request, 0 }

func (a *Attempt) homeIsRemote() bool { return a.home.member != a.topo.Self }

// sharesHomeLog reports whether the branches on a node commit in the same record as the decision.
func (a *Attempt) sharesHomeLog(n *node) bool { return n.member == a.topo.Self && !a.homeIsRemote() }

// askNextHome asks the next candidate for a transaction ID. If all have refused, it aborts the attempt.
func (a *Attempt) askNextHome() {
	switch shard, ok := a.nextHomeCandidate(); {
	case a.cfg.LocalHome && !(ok && a.topo.IsLocal(shard)):
		a.Abort(NoLocalHome)
	case ok:
		a.home.shard, a.home.address = shard, primaryOf(a.topo, shard)
		a.home.ask(beginDue)
	case a.cfg.Env.UnixMilli()-a.cfg.Now > homeTimeoutMillis:
		a.Abort(Unavailable)
	default:
		a.Abort(NotReady)
	}
}

// nextHomeCandidate returns the next shard to try as the home. This node's shards come first, because they cost no
// round trip. Their order is fixed, so that a participant usually has to deal with only one home per node, except
// that the slow ones come last. The attempt's remote shards follow, for a node that has no usable shard.
func (a *Attempt) nextHomeCandidate() (shard int, ok bool) {
	for count := len(a.topo.Assignments); a.home.candidates < 2*count+len(a.participants); {
		i := a.home.candidates
		a.home.candidates++
		if i < 2*count && a.topo.IsLocal(i%count) && a.cfg.Env.IsSlow(i%count) == (i >= count) {
			return i % count, true
		}
		if i >= 2*count && !a.topo.IsLocal(a.participants[i-2*count].Shard) {
			return a.participants[i-2*count].Shard, true
		}
	}
	return 0, false
}

// homeRequest returns the request that is due for the home.
func (a *Attempt) homeRequest() Action {
	req := a.newRequest(toHome)
	switch req.Txn = a.id; a.home.due {
	case beginDue:
		req.Kind, req.Txn.Home, req.Timeouts = engine.RequestBegin, a.home.shard, a.cfg.Timeouts
	case keepPendingDue:
		req.Kind = engine.RequestKeepPending
	case cancelDue:
		req.Kind = engine.RequestCancel
	case decideDue:
		req.Kind, req.Version, a.home.decision = engine.RequestDecide, a.version, requested
		req.Participants = slices.Grow(req.Participants, len(a.participants))
		for i := range a.participants {
			if p := &a.participants[i]; a.sharesHomeLog(&a.nodes[p.node]) {
				req.SharesLog = true
			} else {
				req.Participants = append(req.Participants, p.ShardEpoch)
			}
		}
	}
	a.home.due = nothingDue
	return a.home.action(SendRequest, req)
}

// sentToHome handles the immediate response to the latest request, which is nil if there is none.
func (a *Attempt) sentToHome(resp *engine.SagaResponse) {
	switch kind := a.request.Kind; {
	case resp == nil:
	case kind == engine.RequestBegin, kind == engine.RequestDecide:
		a.handleHomeResponse(resp)
	case a.state == deciding && a.homeIsRemote() && resp.Kind != engine.ResponseUnsent:
		a.giveUp() // A RequestKeepPending could not be delivered, so the response to the decision will not arrive.
	}
}
