package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/notice"
	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/reply"
)

// Shutdown stops a node after a signal or a SHUTDOWN command, first handing its shards off to other nodes. It is safe
// for concurrent use.
type Shutdown struct {
	shards  *shardtable.Table
	storage *Storage
	saver   Saver
	backups Backups
	clients Clients
	member  func() *Member
	notices notice.Printer
	done    chan struct{} // closed when the node must stop
	// othersSlow is set if the disks of the other nodes were slow too when this node's disk last hung.
	othersSlow atomic.Bool

	mu           sync.Mutex
	current      *handoff  // nil if no handoff is in progress
	saveFailedAt time.Time // when the final save failed; ignored once older than forceWindow
	stopped      bool      // done is closed
	superseded   bool      // the node is stopping because its shards were failed over
	withCluster  bool      // the node is stopping because the whole cluster is
	loss         error     // see Loss
	badDisk      badDiskState
}

// ShutdownOptions holds the options of a shutdown request.
type ShutdownOptions struct {
	Now             bool // do not hand off shards
	Force           bool // stop even if some shards cannot be handed off
	Save            bool // save regardless of the settings
	NoSave          bool // do not save, regardless of the settings
	IgnoreSaveError bool // stop even if the save fails
}

// Saver writes the node's snapshot file.
type Saver interface {
	// Path returns the path of the file.
	Path() string
	// HasSavePoints reports whether the settings ask for a save when the cluster's last node stops.
	HasSavePoints() bool
	// SaveAndWait saves the keys of the whole cluster, while clients continue to be served.
	SaveAndWait(ctx context.Context) error
	// SealAndSave seals this node's shards and saves their keys. The shards stay sealed if the save succeeds.
	SealAndSave(ctx context.Context) error
}

// Backups is the node's part in continuous backup.
type Backups interface {
	// ArchiveEvents waits for a limited time until the archive lists the flushes of this node's clients.
	ArchiveEvents(ctx context.Context) error
}

// Clients controls the node's client connections.
type Clients interface {
	// Drain closes the clients' connections once their replies have been sent. Resume reverses it.
	Drain()
	// Disconnect is like Drain, but also stops listening for new clients.
	Disconnect()
	// Resume serves clients again after a shutdown that was cancelled.
	Resume()
}

// Member holds what a cluster member needs to hand off its shards.
type Member struct {
	*cluster.Cluster
	Replication *replication.Manager
	// Persistent is true if the node keeps its identity on disk, so that it can return as the same member.
	Persistent bool
}

// ShutdownParts holds the parts of a node that a Shutdown acts on.
type ShutdownParts struct {
	Shards  *shardtable.Table
	Storage *Storage
	Saver   Saver
	Backups Backups
	Clients Clients
	// Member returns nil unless the node has joined a cluster. A node can be shut down while it is still joining.
	Member  func() *Member
	Notices notice.Printer
}

// NewShutdown returns the Shutdown of a node.
func NewShutdown(n ShutdownParts) *Shutdown {
	return &Shutdown{
		shards: n.Shards, storage: n.Storage, saver: n.Saver, backups: n.Backups, clients: n.Clients,
		member: n.Member, notices: n.Notices, done: make(chan struct{}),
	}
}

// outcome describes where the node's shards are after a successful handoff.
type outcome int

const (
	// nothingHandedOff means that the node is a witness or the last node, or that the handoff was skipped.
	nothingHandedOff outcome = iota
	// handedOff means that the shards have moved to other nodes, and the node has left the cluster.
	handedOff
	// switchedOver means that replicas serve the shards until the node restarts.
	switchedOver
	// retained means that the shards stay on the node's disk, and are unavailable until it restarts.
	retained
)

// leaveOutcome returns the outcome that corresponds to the result of leaving the cluster.
func leaveOutcome(result cluster.LeaveResult) outcome {
	switch result {
	case cluster.ShardsRetained:
		return retained
	case cluster.NoSuccessor:
		return nothingHandedOff
	}
	return handedOff
}

// handoff is one attempt to move the node's shards to other nodes before it stops.
type handoff struct {
	cancel    context.CancelCauseFunc
	options   ShutdownOptions // merged from all shutdown requests
	began     time.Time
	onCancel  []func(reply.Error) // called if the shutdown is cancelled; one per waiting client
	cancelled bool                // the handoff failed or was aborted, and the node is staying in the cluster
	done      chan struct{}       // closed when the attempt has finished
}

// mergeOptions adds the options of another shutdown request.
func (h *handoff) mergeOptions(o ShutdownOptions) {
	h.options.Force = h.options.Force || o.Force
	h.options.Now = h.options.Now || o.Now
	h.options.IgnoreSaveError = h.options.IgnoreSaveError || o.IgnoreSaveError
	if o.Save || o.NoSave {
		h.options.Save, h.options.NoSave = o.Save, o.NoSave
	}
}

// saveError wraps a failure to save the keys during shutdown.
type saveError struct{ error }

var errAborted = errors.New("shutdown aborted")

const (
	// errShutdown is Redis's reply to a SHUTDOWN that failed or was aborted.
	errShutdown reply.Error = "ERR Errors trying to SHUTDOWN. Check logs."
	// cancelLeaveTimeout is how long a node tries to tell the catalog that it is staying after a failed shutdown.
	cancelLeaveTimeout = 10 * time.Second
	// forceWindow is the period after a failed save in which a second signal stops the node anyway.
	forceWindow = 10 * time.Second
)

// Done returns a channel that is closed when the node must stop.
func (s *Shutdown) Done() <-chan struct{} { return s.done }

// StopSuperseded stops the node because its shards were failed over while it was unresponsive.
func (s *Shutdown) StopSuperseded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.superseded = true
		s.stopLocked()
	}
}

// StopWithCluster carries out the catalog's order to stop, and returns immediately. The node keeps its shards, and
// serves its peers until all nodes have disconnected their clients. The stop cannot be aborted.
func (s *Shutdown) StopWithCluster() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || s.withCluster {
		return
	}
	s.withCluster = true
	s.badDisk.abandon()
	go func() {
		s.notices.Printf("The whole cluster is stopping, so this node does not hand off its shards.")
		s.clients.Disconnect()
		if err := s.member().ConfirmStop(); err != nil {
			s.notices.Printf("Could not tell the other nodes that this node is stopping (%v).", err)
		}
		s.clients.Disconnect() // The client that asked for the stop may not have its reply yet.
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stopLocked()
	}()
}

// Superseded reports whether the node was stopped by StopSuperseded.
func (s *Shutdown) Superseded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.superseded
}

// Loss returns an error if the node stopped with keys that it could neither hand off nor save, although no client had
// accepted that with SHUTDOWN FORCE.
func (s *Shutdown) Loss() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.loss
}

// Elapsed returns how long the current shutdown has been running. If none is running but a final save failed within
// forceWindow, it returns the time since that failure. Otherwise it returns 0.
func (s *Shutdown) Elapsed() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch h := s.current; {
	case h != nil:
		return time.Since(h.began)
	case time.Since(s.saveFailedAt) < forceWindow:
		return time.Since(s.saveFailedAt)
	}
	return 0
}

// Begin starts a shutdown and returns immediately. If a shutdown is already in progress, Begin merges o into its
// options. With o.Now, the node stops without a handoff, and at once unless it may have to save first. If the shutdown
// is cancelled, onCancel is called on another goroutine. onCancel may be nil.
func (s *Shutdown) Begin(o ShutdownOptions, onCancel func(reply.Error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.badDisk.abandon()
	switch h, m := s.current, s.member(); {
	case s.stopped:
		return
	case o.Now && !o.Save && (o.NoSave || m != nil && len(m.Topology().Members) > 1):
		s.stopLocked()
		return
	case s.withCluster: // The node is about to stop, and no other node would accept its shards.
		return
	case h == nil:
		ctx, cancel := context.WithCancelCause(context.Background())
		s.current = &handoff{cancel: cancel, began: time.Now(), done: make(chan struct{})}
		go s.run(ctx, s.current, m)
	case h.cancelled:
		go func() {
			<-h.done
			s.Begin(o, onCancel)
		}()
		return
	}
	s.current.mergeOptions(o)
	if onCancel != nil {
		s.current.onCancel = append(s.current.onCancel, onCancel)
	}
}

// Abort cancels a shutdown. It returns false if none is in progress or it is too late to cancel.
func (s *Shutdown) Abort() bool {
	s.mu.Lock()
	h := s.current
	s.mu.Unlock()
	if h == nil {
		return false
	}
	h.cancel(errAborted)
	<-h.done
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.stopped
}

// stopLocked closes done and cancels any handoff in progress. The caller must hold s.mu.
func (s *Shutdown) stopLocked() {
	if !s.stopped {
		s.stopped = true
		close(s.done)
	}
	if s.current != nil {
		s.current.cancel(nil)
	}
}

// run performs the handoff. It then either stops the node, or tells the waiting clients that the shutdown was
// cancelled.
func (s *Shutdown) run(ctx context.Context, h *handoff, m *Member) {
	defer close(h.done)
	if err := s.backups.ArchiveEvents(ctx); err != nil {
		s.notices.Printf("The backup archive may not list this node's last flush (%v). See the audit log.", err)
	}
	result, shards, err := s.handOffOrSave(ctx, h, m)
	if !s.finish(ctx, h, result, shards, err) {
		return // The shutdown was not cancelled, so the node is stopping.
	}
	s.cancelLeave(m)
	reason := errShutdown
	if !errors.Is(context.Cause(ctx), errAborted) {
		reason = reply.Error(fmt.Sprintf("ERR Shutdown cancelled because this node cannot hand off its data (%v). "+
			"SHUTDOWN FORCE stops it anyway and loses %s", err, notice.Count(s.shards.ApproximateKeys(), "key")))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = nil
	if errors.As(err, new(saveError)) {
		if reason = errShutdown; time.Since(s.saveFailedAt) > forceWindow {
			s.saveFailedAt = time.Now()
		}
	}
	for _, f := range h.onCancel {
		f(reason)
	}
}

// handOffOrSave saves the cluster's keys if SAVE was requested, and then hands off the node's shards, unless NOW was
// requested. It tries a graceful restart first, and otherwise leaves the cluster. If no node can accept the shards and
// there is no on-disk log, it saves the local keys instead, provided that the options or the settings ask for a save.
// shards is the number of shards that the node held.
func (s *Shutdown) handOffOrSave(ctx context.Context, h *handoff, m *Member) (result outcome, shards int, err error) {
	if m != nil && isWitness(m.Topology()) {
		result, err = s.leaveAsWitness(ctx, m)
		return result, 0, err
	}
	hasPeers := m != nil && len(m.Topology().Members) > 1
	if s.options(h).Save && hasPeers {
		if err := s.saver.SaveAndWait(ctx); err != nil && s.options(h).IgnoreSaveError {
			s.notices.Printf("Could not save the keys to %s (%v). Continuing, because the shutdown is forced.",
				s.saver.Path(), err)
		} else if err != nil {
			return nothingHandedOff, 0, saveError{err}
		}
	}
	opts := s.options(h)
	if opts.Now && hasPeers {
		return nothingHandedOff, 0, nil
	}
	if err := s.awaitSecondCopy(ctx, m); err != nil {
		return nothingHandedOff, 0, saveError{err}
	}
	save := !opts.NoSave && (opts.Save || s.saver.HasSavePoints())
	if save && !hasPeers && s.storage.Durable() { // Like Redis, update the RDB file even if there is a log.
		if err := s.finalSave(ctx, m); err != nil && !opts.IgnoreSaveError {
			return nothingHandedOff, 0, saveError{err}
		} else if err != nil {
			s.notices.Printf("Could not save the keys to %s (%v), but they are preserved in the append-only log.",
				s.saver.Path(), err)
		}
	}
	save = save && !s.storage.Durable()
	if m != nil {
		shards = m.ShardCount()
		if result, err = s.prepareRestart(ctx, m); err != nil {
			result, err = s.leave(ctx, m, save)
		}
	}
	unplaced := err == nil && result == nothingHandedOff
	forced := (err != nil || result == retained) && opts.Force && ctx.Err() == nil
	if !save || !unplaced && !forced {
		return result, shards, err
	}
	if err := s.finalSave(ctx, m); err != nil {
		return nothingHandedOff, 0, saveError{err}
	}
	if m != nil && cluster.HasWitness(m.Topology()) {
		_ = m.AnnounceShutdown() // The witness then waits for a new cluster.
	}
	return nothingHandedOff, shards, nil
}

// shardOpenTimeout is how long the final save waits for shards to open. The wait is bounded because a shard whose data
// is missing never opens.
const shardOpenTimeout = 10 * time.Second

// finalSave seals and saves the node's shards. Some of them may have only just been assigned to this node, so it first
// waits for all of them to open.
func (s *Shutdown) finalSave(ctx context.Context, m *Member) error {
	for began := time.Now(); m != nil && ctx.Err() == nil && time.Since(began) < shardOpenTimeout; {
		topo := m.Topology()
		closed := func(h *shard.Handle) bool { return topo.IsLocal(h.Index) && h.RemotePrimary() != 0 }
		if !slices.ContainsFunc(s.shards.All(), closed) {
			break
		}
		time.Sleep(time.Millisecond)
	}
	return s.saver.SealAndSave(ctx)
}

// options returns the options that have been requested for h so far.
func (s *Shutdown) options(h *handoff) ShutdownOptions {
	s.mu.Lock()
	defer s.mu.Unlock()
	return h.options
}

// finish reports the result of the handoff to the operator and stops the node. It returns true if the shutdown was
// cancelled instead.
func (s *Shutdown) finish(ctx context.Context, h *handoff, result outcome, shards int, err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stopped: // the node was stopped without waiting for the handoff
		return false
	case err == nil && result == handedOff:
		s.notices.Printf("Handed off %s to other nodes. No data was lost.",
			notice.Count(int64(shards), "shard"))
	case err == nil && result == switchedOver:
		s.notices.Printf("Handed off %s to other nodes until this node restarts. No data was lost.",
			notice.Count(int64(shards), "shard"))
	case err == nil && result == retained:
		s.notices.Printf("This node's data (%s) is on disk and will be served again when the node restarts.",
			notice.Count(s.shards.ApproximateKeys(), "key"))
	case err == nil:
	case errors.Is(context.Cause(ctx), errAborted):
		s.notices.Printf("Shutdown aborted. This node keeps running with its remaining shards.")
		h.cancelled = true
	case errors.As(err, new(saveError)) && h.options.IgnoreSaveError:
		s.notices.Printf("Could not save the keys (%v): %s lost.",
			err, notice.CountIs(s.shards.ApproximateKeys(), "key"))
	case errors.As(err, new(saveError)):
		s.notices.Printf("Shutdown cancelled because the keys could not be saved: %v. "+
			"Press Ctrl-C again within %.0f s to stop anyway and lose %s.",
			err, forceWindow.Seconds(), notice.Count(s.shards.ApproximateKeys(), "key"))
		h.cancelled = true
	case h.options.Force:
		if len(h.onCancel) == 0 && s.shards.ApproximateKeys() > 0 {
			s.loss = errors.New("this node has stopped without handing off all of its keys")
		}
		s.notices.Printf("Could not hand off all shards (%v): %s lost.",
			err, notice.CountIs(s.shards.ApproximateKeys(), "key"))
	default:
		s.notices.Printf("Shutdown cancelled because this node cannot hand off its data: %v.", err)
		h.cancelled = true
	}
	if !h.cancelled {
		s.stopLocked()
	}
	return h.cancelled
}

// cancelLeave resumes serving clients and tells the cluster that the node is no longer leaving.
func (s *Shutdown) cancelLeave(m *Member) {
	s.clients.Resume()
	if m == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), cancelLeaveTimeout)
	defer cancel()
	if err := m.CancelLeave(ctx); err != nil {
		s.notices.Printf("The cluster still considers this node to be leaving (%v).", err)
	}
}

// leave moves the node's shards to other nodes and removes it from the cluster. It reports progress at most once per
// second.
func (s *Shutdown) leave(ctx context.Context, m *Member, willSave bool) (outcome, error) {
	var result cluster.LeaveResult
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = m.Leave(ctx, willSave, s.clients.Drain)
		done <- err
	}()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	last := 0
	for {
		select {
		case err := <-done:
			return leaveOutcome(result), err
		case <-ticker.C:
			if remaining := m.ShardCount(); remaining != last {
				s.reportRemaining(remaining, last == 0, m.Topology().LocalMember())
				last = remaining
			}
		}
	}
}

// reportRemaining tells the operator how many shards remain to be handed off. The first report also explains how to
// skip the handoff.
func (s *Shutdown) reportRemaining(shards int, first bool, me *topology.Member) {
	text := fmt.Sprintf("Handing off shards to other nodes: %s remaining.", notice.Count(int64(shards), "shard"))
	switch {
	case first && me != nil && me.DiskID != 0:
		text += " Press Ctrl-C again to stop now and leave them on this node's disk."
	case first:
		text += " Press Ctrl-C again to stop now and lose them."
	}
	if shards > 0 {
		s.notices.Printf("%s", text)
	}
}
