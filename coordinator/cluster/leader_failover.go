package cluster

import (
	"context"
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/failover"
)

// failOver seals the log of a failed primary and then proposes e, which promotes its replicas. If ctx is done
// first, the failover continues in the background, because the primary cannot commit once its replicas are sealed.
//
// If removal is set, an operator is removing the primary. The first candidate is then promoted as a last resort if the
// reports do not suffice.
func (p *proposer) failOver(ctx context.Context, e *catalog.Entry, removal bool) (catalog.Result, error) {
	if p.tasks.ctx.Err() != nil {
		return catalog.Result{}, errStopped
	}
	var r catalog.Result
	done := make(chan error, 1)
	p.tasks.start(func() {
		var err error
		r, err = p.sealAndPropose(e, removal)
		done <- err
	})
	select {
	case err := <-done:
		return r, err
	case <-ctx.Done():
		return catalog.Result{}, context.Cause(ctx)
	}
}

// sealAndPropose implements failOver.
func (p *proposer) sealAndPropose(e *catalog.Entry, removal bool) (catalog.Result, error) {
	request, refused := p.sealRequest(e)
	if refused != catalog.Accepted {
		return catalog.Result{Refused: refused}, nil
	}
	reports, err := p.sealer.seal(request)
	if err != nil {
		return catalog.Result{}, err
	}
	ctx, cancel := context.WithTimeout(p.tasks.ctx, p.raft.commitTimeout())
	defer cancel()
	// Only a reporter is known to hold the log up to the cut. Its report also shows that it is alive, which matters
	// because a failover to a dead replica would make a running primary discard the last copy of its data.
	sealed := catalog.WithReports(e, request.Log.Version, reports.Cut(), reports.Reporters())
	p.store.read(func(s *catalog.State) { refused = s.CheckReports(sealed.GetFailover()) })
	switch {
	case refused != catalog.NoReport:
		r, err := p.appendToLog(ctx, sealed)
		if r.Changed {
			reports.AssertCut(sealed.GetFailover().GetCut())
		}
		return r, err
	case removal:
		return p.appendToLog(ctx, catalog.AsLastResort(e))
	case !e.GetFailover().GetEarly():
		p.warnNoReport(request, reports)
	}
	return catalog.Result{Refused: catalog.NoReport}, nil
}

// warnNoReport tells the operator, once for each version of a log, that its failover cannot proceed.
func (p *proposer) warnNoReport(request failover.Request, reports failover.Reports) {
	awaited := request.Awaited(reports)
	if len(awaited) == 0 {
		return
	}
	if last := p.lastUnreported.Swap(&request.Log); last != nil && *last == request.Log {
		return
	}
	failed := p.store.memberByIncarnation(request.Log.Primary)
	candidate := p.store.memberByIncarnation(awaited[0])
	if self, ok := p.store.selfMember(); ok && failed != nil && candidate != nil {
		p.opts.Logger.Warn("failover is delayed because the replica has not reported its log position; if that "+
			"persists, remove the failed node to promote the replica regardless", "node", failed.Name,
			"replica", candidate.Name, "command",
			fmt.Sprintf("`troupe cluster remove %s --host %s --port %d`", failed.Name, self.Host, self.ClientPort))
	}
}

// sealRequest returns the request that seals the current version of the log that e names, or the reason why e would be
// refused.
func (p *proposer) sealRequest(e *catalog.Entry) (request failover.Request, refused catalog.Refusal) {
	p.store.read(func(s *catalog.State) {
		var seal catalog.Seal
		if seal, refused = s.SealFor(e.GetFailover()); refused != catalog.Accepted {
			return
		}
		request.Log = failover.Log{Primary: seal.Primary.IncarnationID, Version: seal.Primary.LogVersion}
		request.Needs = seal.Needs
		for _, m := range seal.Replicas {
			// The member's state shows whether its heartbeats arrive. Their age does not, because a new leader has
			// none.
			replica := failover.Replica{ID: m.IncarnationID, Down: m.State == topology.Down}
			request.Replicas = append(request.Replicas, replica)
		}
	})
	return request, refused
}
