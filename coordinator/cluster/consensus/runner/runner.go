package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
)

const (
	// DefaultTick is the default time between ticks. With an election timeout of 10 to 20 ticks and a heartbeat every 3
	// ticks, a failed leader is replaced after 0.5 to 1 s.
	DefaultTick = 50 * time.Millisecond
	// inboxSize is the capacity of the queue for messages and requests. When it is full, messages are dropped, as they
	// might be on a network, and requests block.
	inboxSize = 1024
	// batchSize is the maximum number of additional queued events that the runner handles before it saves their
	// results.
	batchSize = 256
)

// ErrStopped means that the runner has stopped, because of Stop or an error from the log or the state machine. Pending
// requests may or may not have been applied.
var ErrStopped = errors.New("runner: stopped")

// Config configures a Runner.
type Config struct {
	Log *wal.Log
	// Node configures the consensus node. Its State is ignored, and loaded from Log instead.
	Node consensus.Config
	// Bootstrap makes this the first node of a new group, if the log is empty.
	Bootstrap bool
	Clock     *clock.Clock  // drives the ticks
	Tick      time.Duration // 0 selects DefaultTick
	// Send transmits a message, and may drop it. It takes ownership of msg and must not block.
	Send func(to uint64, msg []byte)
	// Observe, if set, is called when the leader, role, term or configuration changes. It runs on the runner's
	// goroutine and must not block.
	Observe func(consensus.Status)
	// RetrySave, if set, is called after each wal.ErrDisk. If it returns true, the runner continues as if the disk were
	// slow, and saves again. Otherwise it stops.
	RetrySave func(error) bool
}

// Runner runs one consensus node. It is safe for concurrent use.
type Runner struct {
	cfg      Config
	node     *consensus.RaftMember
	inbox    chan event
	stop     chan struct{}
	done     chan struct{}
	replayed chan struct{}
	err      error // why the runner stopped; valid once done is closed
	status   atomic.Pointer[consensus.Status]
	waiters  map[uint64]chan<- error
	saved    chan error // receives the result of the save in progress; nil if there is none

	stopping atomic.Bool
	retrying atomic.Bool // see DiskFailing
	lost     atomic.Int64
	refused  atomic.Int64
}

// event is either a message or a request.
type event struct {
	msg []byte
	do  func(*consensus.RaftMember) (ticket uint64, err error)
	// result receives the error from do or, if do returns a ticket, the ticket's outcome. It is nil if no caller is
	// waiting.
	result chan<- error
}

// Start resumes the node from the log, or starts a new one if the log is empty.
func Start(cfg Config) (*Runner, error) {
	if cfg.Tick == 0 {
		cfg.Tick = DefaultTick
	}
	state, err := cfg.Log.Load()
	if err != nil {
		return nil, err
	}
	if cfg.Bootstrap && state.Empty() {
		var update wal.Update
		if state, update, err = consensus.Bootstrap(cfg.Node.ID, cfg.Node.Machine.Snapshot()); err == nil {
			err = cfg.Log.Save(update)
		}
		if err != nil {
			return nil, err
		}
	}
	return start(cfg, state)
}

func start(cfg Config, state wal.State) (*Runner, error) {
	cfg.Node.State = state
	node, err := consensus.New(cfg.Node)
	if err != nil {
		return nil, err
	}
	cfg.Node.State = wal.State{}
	r := &Runner{
		cfg: cfg, node: node, inbox: make(chan event, inboxSize), stop: make(chan struct{}), done: make(chan struct{}),
		replayed: make(chan struct{}), waiters: map[uint64]chan<- error{},
	}
	r.publish()
	go r.run()
	return r, nil
}

// ForceNewGroup stops this runner after a permanent loss of quorum, and starts a new runner as the only voter of a new
// group. It first applies every entry in the log, whether committed or not. It then calls change, which may modify the
// state machine and must return the last applied index. If ForceNewGroup fails after writing to the log, the log is
// unusable.
func (r *Runner) ForceNewGroup(change func() (applied uint64, err error)) (*Runner, error) {
	r.Stop()
	if r.err != nil {
		return nil, r.err
	}
	index, term, err := r.node.Salvage()
	if err != nil {
		return nil, err
	}
	applied, err := change()
	if err != nil {
		return nil, err
	}
	state, update, err := consensus.BootstrapAt(r.cfg.Node.ID, max(index, applied+1), term,
		r.cfg.Node.Machine.Snapshot())
	if err == nil {
		err = r.cfg.Log.Save(update)
	}
	if err != nil {
		return nil, err
	}
	r.cfg.Node.Seed++ // Each restart needs a different seed.
	return start(r.cfg, state)
}

// Step queues a message from another node, or drops it if the inbox is full. The caller must not modify msg afterwards.
func (r *Runner) Step(msg []byte) {
	select {
	case r.inbox <- event{msg: msg}:
	default:
		r.lost.Add(1)
	}
}

// Propose proposes an entry and waits until it has been applied locally. The caller must not modify data afterwards.
// The errors are:
//
//   - *consensus.NotLeaderError, consensus.ErrOverloaded or consensus.ErrTooLarge if nothing was proposed.
//   - consensus.ErrDropped if the entry was not applied and never will be.
//   - consensus.ErrUnknown if the outcome cannot be determined, joined with the context's error if ctx was done first.
func (r *Runner) Propose(ctx context.Context, data []byte) error {
	return r.submit(ctx, consensus.ErrUnknown, func(node *consensus.RaftMember) (uint64, error) {
		return node.Propose(data)
	})
}

// ReadIndex waits until the state machine has applied every entry that was committed before the call. It may be called
// on any node.
func (r *Runner) ReadIndex(ctx context.Context) error {
	return r.submit(ctx, nil, func(node *consensus.RaftMember) (uint64, error) { return node.ReadIndex() })
}

// ChangeConf changes the configuration and waits until the change is complete. It must be called on the leader. In
// addition to the errors of Propose, it can return consensus.ErrChangeInProgress, consensus.ErrInvalidChange or
// consensus.ErrLearnerBehind.
func (r *Runner) ChangeConf(ctx context.Context, changes ...consensus.Change) error {
	return r.submit(ctx, consensus.ErrUnknown, func(node *consensus.RaftMember) (uint64, error) {
		return node.ProposeConf(changes...)
	})
}

// TransferLeader starts transferring leadership to another voter, and must be called on the leader. Status shows
// whether the transfer succeeds.
func (r *Runner) TransferLeader(ctx context.Context, to uint64) error {
	return r.submit(ctx, nil, func(node *consensus.RaftMember) (uint64, error) { return 0, node.TransferLeader(to) })
}

// ReportUnreachable records that a message to node id could not be delivered.
func (r *Runner) ReportUnreachable(id uint64) {
	select {
	case r.inbox <- event{do: func(m *consensus.RaftMember) (uint64, error) { m.ReportUnreachable(id); return 0, nil }}:
	default:
	}
}

// submit runs do on the runner's goroutine and waits for its outcome. If ctx is done or the runner stops after the
// request was queued, uncertainErr is joined to the returned error.
func (r *Runner) submit(ctx context.Context, uncertainErr error, do func(*consensus.RaftMember) (uint64, error)) error {
	result := make(chan error, 1)
	select {
	case r.inbox <- event{do: do, result: result}:
	case <-r.done:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-result:
		return err
	case <-r.done:
		select {
		case err := <-result:
			return err
		default:
			return errors.Join(uncertainErr, ErrStopped)
		}
	case <-ctx.Done():
		return errors.Join(uncertainErr, ctx.Err())
	}
}

// Status returns the node's latest status.
func (r *Runner) Status() consensus.Status { return *r.status.Load() }

// Lost returns the number of messages that were dropped because the inbox was full.
func (r *Runner) Lost() int64 { return r.lost.Load() }

// Refused returns the number of messages that were rejected as invalid.
func (r *Runner) Refused() int64 { return r.refused.Load() }

// Stop stops the runner and waits for it to exit. It does not close the log.
func (r *Runner) Stop() {
	r.requestStop()
	<-r.done
}

func (r *Runner) requestStop() {
	if r.stopping.CompareAndSwap(false, true) {
		close(r.stop)
	}
}

// Replayed returns a channel that is closed once the node has applied the entries that it knew to be committed when it
// started. For a sole voter that is its whole log, which commits as soon as the node becomes the leader.
func (r *Runner) Replayed() <-chan struct{} { return r.replayed }

// Done returns a channel that is closed when the runner has stopped.
func (r *Runner) Done() <-chan struct{} { return r.done }

// Err returns the error that stopped the runner. It is nil if the runner is still running or was stopped by Stop.
func (r *Runner) Err() error {
	select {
	case <-r.done:
		return r.err
	default:
		return nil
	}
}

// run is the runner's main loop. It exits when the node fails or panics. That is safe, because everything that the node
// has voted for or acknowledged is already in the log.
func (r *Runner) run() {
	defer close(r.done)
	defer r.finishSaving()
	defer func() {
		if p := recover(); p != nil {
			r.err = fmt.Errorf("runner: panic: %v\n%s", p, debug.Stack())
		}
	}()
	ticker := r.cfg.Clock.NewSharedTicker(r.cfg.Tick)
	defer ticker.Stop()
	replaying, commit := true, r.Status().Commit
	if st := r.Status(); st.Conf.IsSoleVoter(st.ID) { // It campaigns on its first tick, which need not wait.
		r.node.Tick()
		r.err = r.processReady()
	}
	for ticks := 1; r.err == nil; {
		if st := r.status.Load(); replaying && st.Applied >= commit && (st.Settled || !st.Conf.IsSoleVoter(st.ID)) {
			replaying = false
			close(r.replayed)
		}
		if want := r.ticksPerWakeup(); want != ticks {
			ticks = want
			ticker.Reset(time.Duration(ticks) * r.cfg.Tick)
		}
		select {
		case <-r.stop:
			return
		case <-ticker.C:
			for range ticks {
				r.node.Tick()
			}
			r.publish()
		case r.err = <-r.saved:
			r.saved = nil
			if r.err != nil {
				return
			}
			r.node.Saved()
		case e := <-r.inbox:
			r.handle(e)
			for range min(len(r.inbox), batchSize) {
				r.handle(<-r.inbox)
			}
		}
		r.err = r.processReady()
	}
}

// ticksPerWakeup returns how many ticks the node is given at a time. A learner has no election timeout and sends no
// heartbeats, so it wakes half as often as a voter. With DefaultTick, it then wakes along with other background work.
func (r *Runner) ticksPerWakeup() int {
	if st := r.status.Load(); st.IsLeader || st.Conf.IsVoter(st.ID) {
		return 1
	}
	return 2
}

func (r *Runner) handle(e event) {
	if e.do == nil {
		if err := r.node.Step(e.msg); err != nil {
			// Log only when the count is a power of two, so that a flood of messages does not flood the log.
			if c := r.refused.Add(1); c&(c-1) == 0 && r.cfg.Node.Warn != nil {
				r.cfg.Node.Warn("%v (refused so far: %d)", err, c)
			}
		}
		return
	}
	ticket, err := e.do(r.node)
	switch {
	case e.result == nil:
	case err != nil || ticket == 0:
		e.result <- err
	default:
		r.waiters[ticket] = e.result
	}
}

// processReady applies committed entries, sends messages, and starts writing new log updates in the background.
func (r *Runner) processReady() error {
	for r.node.HasReady() {
		rd, err := r.node.Ready()
		if err != nil {
			return err
		}
		for _, m := range rd.Messages {
			r.cfg.Send(m.To, m.Data)
		}
		if len(rd.Save) > 0 {
			saved := make(chan error, 1)
			r.saved = saved
			go func() { saved <- r.save(rd.Save) }()
		}
		r.publish()
		if rd.Changed && r.cfg.Observe != nil {
			r.cfg.Observe(r.Status())
		}
		for _, o := range rd.Outcomes {
			r.waiters[o.Ticket] <- o.Err
			delete(r.waiters, o.Ticket)
		}
	}
	return nil
}

// saveRetryDelay is the pause after a failed save.
const saveRetryDelay = time.Second

// save saves updates. It tries again for as long as Config.RetrySave allows and the runner runs.
func (r *Runner) save(updates []wal.Update) error {
	defer r.retrying.Store(false)
	err := r.cfg.Log.Save(updates...)
	for errors.Is(err, wal.ErrDisk) && r.cfg.RetrySave != nil && r.cfg.RetrySave(err) {
		r.retrying.Store(true)
		select {
		case <-r.stop:
			return err
		case <-time.After(saveRetryDelay):
		}
		err = r.cfg.Log.Save()
	}
	return err
}

// DiskFailing reports whether a save has failed and is being retried.
func (r *Runner) DiskFailing() bool { return r.retrying.Load() }

// finishSaving waits for the save in progress. Unless the runner has failed, it also saves the rest, so that the log
// has every entry that was applied.
func (r *Runner) finishSaving() {
	r.requestStop() // This ends the retries of a failed save.
	if r.saved != nil {
		r.err = cmp.Or(r.err, <-r.saved)
	}
	if r.err != nil {
		return
	}
	if rest := r.node.Close(); len(rest) > 0 {
		r.err = r.cfg.Log.Save(rest...)
	}
}

func (r *Runner) publish() {
	s := r.node.Status()
	r.status.Store(&s)
}
