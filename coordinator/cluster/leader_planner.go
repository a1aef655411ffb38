package cluster

import (
	"context"
	"errors"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// maxPlanQueries limits the requests that reports may have in the planActor's mailbox. The leader's loop adds at most
// one more, so it never waits behind more plans than this.
const maxPlanQueries = 1

var errNoPlan = errors.New("the catalog's leader has not reported its plan in time: retry, or check its log")

// planner computes placement plans in a supervised actor, which holds no lock that leases need.
type planner struct {
	opts  *Options
	tasks *taskGroup

	pid     *actor.PID    // the planActor; nil until start
	queries chan struct{} // has an element for each request of query that the planActor has not answered
}

// planRequested is the message of a planActor. The actor calls respond exactly once, with nil if planning has panicked.
// respond must not block.
type planRequested struct {
	input   *catalog.PlanInput
	respond func(*catalog.Plan)
}

// start starts the planActor. A restart only forgets the latest plan.
func (p *planner) start() {
	compute := p.opts.computePlan
	if compute == nil {
		compute = catalog.ComputePlan
	}
	p.pid = p.opts.System.Root.Spawn(actor.PropsFromProducer(func() actor.Actor {
		return &planActor{compute: compute}
	}, system.AlwaysRestart()))
}

// stop stops the planActor, if it has been started.
func (p *planner) stop() error {
	if p.pid == nil {
		return nil
	}
	return p.opts.System.Root.StopFuture(p.pid).Wait()
}

// request asks for a plan without waiting for it. There may be no response once the node is stopping.
func (p *planner) request(in *catalog.PlanInput, respond func(*catalog.Plan)) {
	if p.tasks.ctx.Err() == nil {
		p.opts.System.Root.Send(p.pid, planRequested{in, respond})
	}
}

// query waits for a plan that covers in. It returns nil if planning fails, ctx is done or the node is stopping.
func (p *planner) query(ctx context.Context, in *catalog.PlanInput) *catalog.Plan {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.tasks.ctx, cancel)()
	select {
	case p.queries <- struct{}{}:
	case <-ctx.Done():
		return nil
	}
	response := make(chan *catalog.Plan, 1)
	p.request(in, func(plan *catalog.Plan) {
		<-p.queries
		response <- plan
	})
	select {
	case plan := <-response:
		return plan
	case <-ctx.Done():
		return nil
	}
}

// planActor computes one plan at a time, and reuses the latest plan for as long as it covers the requests.
type planActor struct {
	compute func(*catalog.PlanInput) *catalog.Plan
	latest  *catalog.Plan
}

// Receive implements actor.Actor.
func (a *planActor) Receive(ctx actor.Context) {
	msg, ok := ctx.Message().(planRequested)
	if !ok {
		return
	}
	var plan *catalog.Plan
	defer func() { msg.respond(plan) }()
	if !a.latest.Covers(msg.input) {
		a.latest = a.compute(msg.input)
	}
	plan = a.latest
}
