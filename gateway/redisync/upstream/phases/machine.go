package phases

import (
	"errors"
	"fmt"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
)

// MinRetryDelay and MaxRetryDelay bound the backoff after a failure. A Machine never resets it, because a source that
// fails after each full sync must not be asked for them in quick succession.
const (
	MinRetryDelay = 50 * time.Millisecond
	MaxRetryDelay = 2 * time.Second
)

// Options describes an import.
type Options struct {
	FromFiles bool
	// MayScan lets the import use SCAN and DUMP if the source refuses PSYNC.
	MayScan bool
	// HasCopy is set if the cluster has a complete copy of the source from before this node restarted.
	HasCopy bool
}

// View is what a Machine knows about its cluster and its source at the time of an event.
type View struct {
	// Loading and Up report the import's state in the catalog. If neither is set, the data is complete but stale.
	Loading, Up bool
	// Links is the number of the source's masters in the current attempt.
	Links int
}

// Report is the part of an import's status that the Machine decides.
type Report struct {
	Phase        Phase
	Problem      string // why the import has failed or is reconnecting
	Unchanged    bool   // The cluster has the data that it had before this Machine started.
	WithoutPSYNC bool   // The source has refused PSYNC, so Receive must use SCAN and DUMP.
}

// state says which group of steps a Machine is running.
type state uint8

const (
	betweenAttempts state = iota
	replacing             // from Receive until Follow or Close
	following             // from Follow until Close
	closing               // Close
	ending                // End or Withdraw
	exited
)

// goal says how an import is to continue.
type goal uint8

const (
	keepRunning goal = iota
	stop             // exit without ending the import in the catalog
	complete         // make the cluster writable
)

// publication is what an attempt has told the nodes since it began loading.
type publication uint8

const (
	publishedNothing publication = iota
	publishedUnknown             // A publication is in progress or has failed.
	publishedUp
	publishedDown
)

// attempt is the state of the latest attempt.
type attempt struct {
	failure      Result // why the attempt ends
	preserved    bool   // The existing data can be restored.
	wasUnchanged bool   // Report.Unchanged when the attempt began
	linksUp      map[int]bool
	published    publication
}

// Machine decides the steps of one import. Each event returns the step to start, or NoStep. It is not safe for
// concurrent use.
type Machine struct {
	opts       Options
	state      state
	running    Step
	goal       goal
	task       Task
	attempt    attempt
	retryDelay time.Duration
	report     Report
}

// New returns a Machine whose first event must be Start.
func New(o Options) *Machine { return &Machine{opts: o} }

// Report returns the import's status.
func (m *Machine) Report() Report { return m.report }

// RetryDelay returns the duration of the latest Wait step.
func (m *Machine) RetryDelay() time.Duration { return m.retryDelay }

// Start starts the import.
func (m *Machine) Start(v View) Step {
	m.report = Report{Phase: Connecting, Unchanged: !v.Loading}
	if v.Up { // That state is from before this node restarted.
		return m.run(betweenAttempts, PublishDown)
	}
	return m.nextAttempt()
}

// Finished receives the result of the running step.
func (m *Machine) Finished(v View, r Result) Step {
	step := m.running
	m.running = NoStep
	switch m.state {
	case replacing:
		return m.replace(v, step, r)
	case following:
		return m.continueFollowing(v, step, r)
	case closing:
		return m.afterAttempt(v)
	case ending:
		return m.afterEnd(step, r.Err)
	}
	// An error from PublishDown can be ignored, because afterAttempt repeats that step while the catalog says that the
	// link is up.
	if step == PublishDown {
		return m.retry()
	}
	return m.nextAttempt()
}

// LinkChanged reports that the link to a master is up if err is nil, and otherwise that it is reconnecting.
func (m *Machine) LinkChanged(v View, link int, err error) Step {
	a := &m.attempt
	switch {
	case m.state != following || a.failure.Err != nil || m.goal != keepRunning:
		return NoStep
	case err == nil:
		a.linksUp[link] = true
	default:
		delete(a.linksUp, link)
		m.report.Problem = err.Error()
		if a.published != publishedNothing {
			m.report.Phase = Connecting
		}
	}
	return m.resume(v)
}

// AttemptFailed reports that the links cannot continue without a new full sync.
func (m *Machine) AttemptFailed(v View, r Result) Step {
	if m.state != following {
		return NoStep
	}
	m.attempt.failure = r
	return m.resume(v)
}

// Reserve begins a task, which must end with Release. The error is for the operator.
func (m *Machine) Reserve(t Task) error {
	switch {
	case m.report.Phase != Following || m.attempt.failure.Err != nil || m.goal != keepRunning:
		return NotFollowing(m.report.Phase)
	case m.task != noTask:
		return errBusy
	}
	m.task = t
	return nil
}

// Release ends the task.
func (m *Machine) Release(v View) Step {
	m.task = noTask
	return m.resume(v)
}

// Switched reports that the task Switch has found the cluster to have all of the source's writes.
func (m *Machine) Switched(v View) Step { return m.setGoal(v, complete) }

// Stop stops the import, unless it has been switched.
func (m *Machine) Stop(v View) Step { return m.setGoal(v, stop) }

// BeganDeleting reports whether an import from files has reached the step Load, which deletes the existing keys.
func (m *Machine) BeganDeleting() bool { return m.report.Phase != Connecting }

func (m *Machine) setGoal(v View, g goal) Step {
	if m.goal == keepRunning {
		m.goal = g
	}
	return m.resume(v)
}

// run enters a state and starts one of its steps.
func (m *Machine) run(s state, step Step) Step {
	if invariants.Enabled && m.running != NoStep {
		panic(fmt.Sprintf("phases: %v starts during %v", step, m.running))
	}
	m.state, m.running = s, step
	return step
}

// resume returns the next step after an event that is not the result of a step.
func (m *Machine) resume(v View) Step {
	switch {
	case m.running != NoStep:
		return NoStep
	case m.state == following:
		return m.follow(v)
	}
	return m.nextAttempt()
}

// nextAttempt begins an attempt, unless the import is ending or a switch is in progress.
func (m *Machine) nextAttempt() Step {
	switch {
	case m.goal == complete:
		return m.run(ending, End)
	case m.goal == stop:
		return m.exit(ErrStopped)
	case m.task == Switch:
		return NoStep
	}
	m.attempt = attempt{wasUnchanged: m.report.Unchanged, linksUp: map[int]bool{}}
	return m.run(replacing, Receive)
}

// replace returns the next step in the state replacing.
func (m *Machine) replace(v View, finished Step, r Result) Step {
	a := &m.attempt
	switch {
	case finished == RollBack || finished == Reopen:
		return m.continueRollback(finished, r.Err)
	case r.Err != nil:
		return m.abort(finished, r)
	case finished == Load && m.opts.FromFiles:
		m.goal = complete // It is too late to stop.
		return m.run(closing, Close)
	case finished == Load:
		return m.run(following, Follow)
	case m.goal == stop:
		return m.abort(finished, Result{Err: ErrStopped})
	case finished == BeginLoading:
		m.report.Phase, m.report.Problem, m.report.Unchanged = Copying, "", false
		return m.run(replacing, Load)
	case finished == Receive && !v.Loading: // What an interrupted attempt has left is not worth keeping.
		return m.run(replacing, Preserve)
	}
	a.preserved = finished == Preserve
	return m.run(replacing, BeginLoading)
}

// abort undoes the steps of an attempt that has failed. The step last may have partly taken effect.
func (m *Machine) abort(last Step, r Result) Step {
	m.attempt.failure = r
	switch {
	case !m.attempt.preserved:
		return m.run(closing, Close)
	case last == Load:
		return m.run(replacing, RollBack)
	}
	return m.run(replacing, Reopen)
}

func (m *Machine) continueRollback(finished Step, err error) Step {
	failure := &m.attempt.failure
	switch {
	case finished == RollBack && err == nil:
		return m.run(replacing, Reopen)
	case finished == RollBack:
		failure.Err = fmt.Errorf("%w; the previous data could not be restored: %v", failure.Err, err)
	case err != nil:
		failure.Err = fmt.Errorf("%w; the previous data could not be made readable again: %v", failure.Err, err)
	default:
		m.report.Unchanged = m.attempt.wasUnchanged
	}
	return m.run(closing, Close)
}

func (m *Machine) continueFollowing(v View, finished Step, r Result) Step {
	a := &m.attempt
	switch {
	case a.failure.Err != nil || m.goal != keepRunning:
		return m.run(closing, Close)
	case r.Err != nil: // The links continue, because a problem with the catalog is no reason for a full sync.
		m.report.Problem = r.Err.Error()
		return m.wait(following)
	case finished == PublishUp:
		a.published = publishedUp
	case finished == PublishDown:
		a.published = publishedDown
	}
	return m.follow(v)
}

// follow keeps the state in the catalog equal to that of the links, once all of them have been up.
func (m *Machine) follow(v View) Step {
	a := &m.attempt
	switch allUp := len(a.linksUp) == v.Links; {
	case a.failure.Err != nil || m.goal != keepRunning:
		return m.run(closing, Close)
	case allUp && a.published == publishedUp:
		m.report.Phase, m.report.Problem = Following, ""
	case allUp:
		a.published = publishedUnknown
		return m.run(following, PublishUp)
	case a.published == publishedUp || a.published == publishedUnknown:
		a.published = publishedUnknown
		return m.run(following, PublishDown)
	}
	return NoStep
}

// afterAttempt returns the step that follows Close.
func (m *Machine) afterAttempt(v View) Step {
	failure := &m.attempt.failure
	switch mustScan := failure.Kind == PSYNCRefused && m.opts.MayScan; {
	case m.opts.FromFiles && m.goal != complete:
		return m.run(ending, Withdraw)
	case m.goal != keepRunning:
		return m.nextAttempt()
	case mustScan && m.opts.HasCopy:
		m.report.WithoutPSYNC, *failure = true, Result{errHistoryLost, Fatal}
	case mustScan:
		m.report.WithoutPSYNC, failure.Kind = true, Transient
	default:
		m.report.Problem = failure.Err.Error()
	}
	m.report.Phase = Connecting
	if v.Up {
		return m.run(betweenAttempts, PublishDown)
	}
	return m.retry()
}

// retry waits before the next attempt, unless there will be none.
func (m *Machine) retry() Step {
	switch {
	case m.goal != keepRunning:
		return m.nextAttempt()
	case m.attempt.failure.Kind != Transient:
		return m.exit(m.attempt.failure.Err)
	}
	return m.wait(betweenAttempts)
}

func (m *Machine) wait(s state) Step {
	m.retryDelay = min(max(2*m.retryDelay, MinRetryDelay), MaxRetryDelay)
	return m.run(s, Wait)
}

// afterEnd returns the step that follows End or Withdraw.
func (m *Machine) afterEnd(finished Step, err error) Step {
	switch cause := m.attempt.failure.Err; {
	case finished == End:
		return m.exit(err)
	case err == nil:
		return m.exit(fmt.Errorf("%w; the cluster's data is unchanged", cause))
	case errors.Is(err, ErrStopped):
		return m.exit(cause)
	default:
		m.report.Unchanged = m.report.Unchanged && !errors.Is(err, ErrIncomplete)
		return m.exit(fmt.Errorf("%w; %w", cause, err))
	}
}

func (m *Machine) exit(err error) Step {
	m.report.Phase, m.report.Problem = Done, ""
	if err != nil {
		m.report.Phase, m.report.Problem = Failed, err.Error()
	}
	return m.run(exited, Exit)
}
