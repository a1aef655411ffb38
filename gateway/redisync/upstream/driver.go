package upstream

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

// The messages of a driver.
type (
	// recordChanged reports that the catalog's record has changed, or that the node is stopping.
	recordChanged struct{}
	// event is an event of a job. deliver passes it to the job's state machine.
	event struct {
		job     *job
		deliver func(phases.View) phases.Step
	}
)

// driver is the actor that runs a job while the catalog assigns an import to this node. It carries out the steps of the
// job's phases.Machine on other goroutines, and starts no job until the previous one has exited.
type driver struct {
	*Importer
	latest *job // the last job that this instance has started, or nil
}

// Receive implements actor.Actor.
func (d *driver) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		d.pid.Store(ctx.Self())
		d.reconcile()
	case recordChanged:
		d.reconcile()
	case event:
		if !m.job.hasExited() {
			d.step(m.job, m.deliver)
		}
	case *actor.Restarting:
		if d.latest != nil && !d.latest.hasExited() {
			d.abandon(d.latest)
		}
	}
}

// reconcile stops a job whose import has ended or been replaced, and starts one for a new import on this node.
func (d *driver) reconcile() {
	defer d.reconciled.Notify()
	assigned, j := d.assigned(), d.latest
	switch {
	case assigned != nil && j != nil && j.record.ID == assigned.ID: // The job continues, or has failed permanently.
	case j != nil && !j.hasExited():
		d.step(j, j.interrupting(j.machine.Stop))
	case assigned != nil:
		d.latest = newJob(d.Importer, assigned)
		d.step(d.latest, d.latest.machine.Start)
		d.job.Store(d.latest)
	case d.ctx.Err() != nil:
		d.confirmStop()
	}
}

// step passes an event to a job's state machine, and starts the step that results.
func (d *driver) step(j *job, deliver func(phases.View) phases.Step) {
	before := j.machine.Report()
	step := deliver(j.view())
	after, delay := j.machine.Report(), j.machine.RetryDelay()
	j.report.Store(&after)
	j.logChange(before, after)
	switch step {
	case phases.NoStep: // The machine waits for another event.
	case phases.Exit:
		j.cancel(phases.ErrStopped)
		close(j.done)
		if j.view().Up {
			go j.retractLink()
		}
		d.reconcile()
	default:
		j.steps.Go(func() {
			result := j.resultOf(j.perform(step, delay))
			j.send(func(v phases.View) phases.Step { return j.machine.Finished(v, result) })
		})
	}
}

// abandon ends a job without its state machine, which cannot be trusted after a panic. The restarted actor continues
// from the catalog's record, as it would after a restart of the node.
func (d *driver) abandon(j *job) {
	j.cancel(phases.ErrStopped)
	j.steps.Wait()
	j.closeAttempt()
	j.report.Store(&phases.Report{Phase: phases.Failed, Problem: "internal error; see the node's log"})
	close(j.done)
}

func (j *job) view() (v phases.View) {
	if r := j.State.Load(); r.Has(j.record.ID) {
		v.Loading, v.Up = r.Upstream.IsLoading(), r.Upstream.State == admission.UpstreamUp
	}
	if a := j.attempt.Load(); a != nil {
		v.Links = len(a.links)
	}
	return v
}

// perform carries out a step. It does not run on the actor, so it must not use the state machine.
func (j *job) perform(step phases.Step, retryDelay time.Duration) error {
	ctx, r := j.ctx, j.replacement
	if r != nil {
		ctx = r.ctx
	}
	switch step {
	case phases.Receive:
		j.replacement = newReplacement(j)
		return j.replacement.receive()
	case phases.Preserve:
		return r.preserve()
	case phases.BeginLoading:
		return j.publish(ctx, admission.UpstreamLoading)
	case phases.Load:
		return r.load()
	case phases.RollBack:
		return r.rollBack()
	case phases.Reopen:
		return j.publish(j.Importer.ctx, admission.UpstreamDown)
	case phases.Follow:
		j.attempt.Load().startLinks()
	case phases.PublishUp:
		return j.publish(ctx, admission.UpstreamUp)
	case phases.PublishDown:
		return j.publish(ctx, admission.UpstreamDown)
	case phases.Close:
		j.closeAttempt()
	case phases.Wait:
		return sleep(ctx, retryDelay)
	case phases.End, phases.Withdraw:
		return j.end(step == phases.End)
	}
	return nil
}

// resultOf classifies an error, which may be nil.
func (j *job) resultOf(err error) phases.Result {
	switch fatal, isFatal := errors.AsType[fatalError](err); {
	case !isFatal:
		return phases.Result{Err: err}
	// A Troupe source is never scanned, because it supports no check.
	case errors.Is(fatal.error, errNeedsPSYNC) && j.currentStatus().Source.Product != "Troupe":
		return phases.Result{Err: err, Kind: phases.PSYNCRefused}
	}
	return phases.Result{Err: err, Kind: phases.Fatal}
}

func (j *job) logChange(before, after phases.Report) {
	switch source := j.record.Address(); {
	case after.Phase == phases.Failed && j.upload != nil && after.Unchanged:
		// The client has the error, and the cluster needs no attention.
		j.Log.Warn("files were not imported", "error", after.Problem)
	case j.ctx.Err() != nil: // The job was stopped, which explains any failure.
	case after.Phase == phases.Failed:
		j.Log.Error("import failed", "source", source, "error", after.Problem)
	case after.WithoutPSYNC != before.WithoutPSYNC:
		j.Log.Info("the source refuses PSYNC; importing with SCAN and DUMP", "source", source)
	case after.Problem != before.Problem && after.Problem != "":
		j.Log.Warn("import interrupted", "source", source, "error", after.Problem)
	}
}
