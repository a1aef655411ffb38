package cluster

import (
	"context"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/failover"
)

// failOver seals the log of a failed primary and then proposes e, which promotes one of its replicas. If ctx is done
// first, the failover continues in the background, because the primary cannot commit once its replicas are sealed.
func (p *proposer) failOver(ctx context.Context, e *catalog.Entry) (catalog.Result, error) {
	if p.tasks.ctx.Err() != nil {
		return catalog.Result{}, errStopped
	}
	var r catalog.Result
	done := make(chan error, 1)
	p.tasks.start(func() {
		var err error
		r, err = p.sealAndPropose(e)
		done <- err
	})
	select {
	case err := <-done:
		return r, err
	case <-ctx.Done():
		return catalog.Result{}, ctx.Err()
	}
}

// sealAndPropose implements failOver.
func (p *proposer) sealAndPropose(e *catalog.Entry) (catalog.Result, error) {
	request, refused := p.sealRequest(e)
	if refused != catalog.Accepted {
		return catalog.Result{Refused: refused}, nil
	}
	reports, err := p.sealer.seal(request)
	if err != nil {
		return catalog.Result{}, err
	}
	// The report also shows that the candidate is alive. A failover to a dead replica would make a running primary
	// discard the last copy of its data.
	if !slices.Contains(reports.Reporters(), request.Candidate) {
		return catalog.Result{Refused: catalog.NoReport}, nil
	}
	e = catalog.WithReports(e, request.Log.Version, reports.Cut(), reports.Reporters())
	ctx, cancel := context.WithTimeout(p.tasks.ctx, proposeTimeout)
	defer cancel()
	r, err := p.appendToLog(ctx, e)
	if r.Changed {
		reports.AssertCut(e.GetRecoverLog().GetCut())
	}
	return r, err
}

// sealRequest returns the request that seals the current version of the log that e names, or the reason why e would be
// refused.
func (p *proposer) sealRequest(e *catalog.Entry) (request failover.Request, refused catalog.Refusal) {
	p.store.read(func(s *catalog.State) {
		var failed, candidate *catalog.Member
		if failed, candidate, refused = s.CheckRecoverLog(e.GetRecoverLog()); refused != catalog.Accepted {
			return
		}
		request.Log = failover.Log{Primary: failed.IncarnationID, Version: failed.LogVersion}
		request.Candidate = candidate.IncarnationID
		// The member's state shows whether its heartbeats arrive. Their age does not, because a new leader has none.
		for _, ref := range failed.InSync {
			if m := s.ByNumber(ref.Member); m != nil {
				replica := failover.Replica{ID: ref.IncarnationID, Down: m.State == topology.Down}
				request.Replicas = append(request.Replicas, replica)
			}
		}
	})
	return request, refused
}
