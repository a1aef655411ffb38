package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// shutdown stops a node after a signal or a SHUTDOWN command, first handing its shards off to other nodes. It
// implements session.Shutdown.
type shutdown struct {
	g        *Gateway
	notifier notifier
	// done is closed when the node must stop.
	done chan struct{}

	mu           sync.Mutex
	member       *member   // nil unless the node has joined a cluster
	current      *handoff  // nil if no handoff is in progress
	saveFailedAt time.Time // when the final save failed; ignored once older than forceWindow
	stopped      bool      // done is closed
	superseded   bool      // the node is stopping because its shards were failed over
}

// notifier prints messages for the operator. A nil notifier discards them.
type notifier func(string)

func (t notifier) printf(format string, args ...any) {
	if t != nil {
		t(fmt.Sprintf(format, args...))
	}
}

// handoff is one attempt to move the node's shards to other nodes before it stops.
type handoff struct {
	cancel    context.CancelCauseFunc
	options   session.ShutdownOptions // merged from all shutdown requests
	began     time.Time
	onFailure []func(reply.Error) // callbacks of the waiting clients
	cancelled bool                // the handoff failed or was aborted, and the node is staying in the cluster
	done      chan struct{}       // closed when the attempt has finished
}

// mergeOptions adds the options of another shutdown request.
func (h *handoff) mergeOptions(o session.ShutdownOptions) {
	h.options.Force = h.options.Force || o.Force
	h.options.Now = h.options.Now || o.Now
	h.options.IgnoreSaveError = h.options.IgnoreSaveError || o.IgnoreSaveError
	if o.Save || o.NoSave {
		h.options.Save, h.options.NoSave = o.Save, o.NoSave
	}
}

// saveError wraps a failure to save the keys during shutdown.
type saveError struct{ error }

var (
	errAborted        = errors.New("shutdown aborted")
	errHandoffSkipped = errors.New("SHUTDOWN NOW skips the handoff")
)

const (
	// errShutdown is Redis's reply to a SHUTDOWN that failed or was aborted.
	errShutdown reply.Error = "ERR Errors trying to SHUTDOWN. Check logs."
	// cancelLeaveTimeout is how long a node tries to tell the catalog that it is staying after a failed shutdown.
	cancelLeaveTimeout = 10 * time.Second
	// forceWindow is the period after a failed save in which a second signal stops the node anyway.
	forceWindow = 10 * time.Second
)

// Shutdown starts a shutdown and returns without waiting for it. The node hands its shards off to other nodes, or saves
// its keys if it is the last node, and then closes the Done channel. If now is set, Done is closed immediately, and
// data that is neither persisted nor replicated is lost.
func (g *Gateway) Shutdown(now bool) {
	g.shutdown.Begin(session.ShutdownOptions{Now: now, NoSave: now, Force: true}, nil)
}

// ShutdownOnSignal is like Shutdown, but takes its options from the named setting, shutdown-on-sigint or
// shutdown-on-sigterm.
func (g *Gateway) ShutdownOnSignal(setting string) {
	has := func(word string) bool { return slices.Contains(strings.Fields(g.Server.Config.Value(setting)), word) }
	g.shutdown.Begin(session.ShutdownOptions{Now: has("now"), Save: has("save"), NoSave: has("nosave"), Force: true, IgnoreSaveError: has("force")}, nil)
}

// Done returns a channel that is closed when the node must stop. The caller must then call Stop.
func (g *Gateway) Done() <-chan struct{} { return g.shutdown.done }

// stopSuperseded stops the node because its shards were failed over while it was unresponsive.
func (s *shutdown) stopSuperseded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.superseded = true
		s.stopLocked()
	}
}

// RejoinConfig reports whether a stopped node should restart because its shards were failed over while it was
// unresponsive. If so, it returns a configuration that reuses the node's ports and adds all known members as seeds.
func (g *Gateway) RejoinConfig(cfg Config) (Config, bool) {
	g.shutdown.mu.Lock()
	defer g.shutdown.mu.Unlock()
	if !g.shutdown.superseded {
		return cfg, false
	}
	cfg.Port, cfg.ClusterModePort, cfg.PortExplicit = g.listeners.Addr.Port, g.listeners.ClusterModeAddr.Port, true
	if !g.listeners.FixedPort {
		cfg.DerivedPorts = nil
	}
	if g.listeners.ClusterModeAddr == g.listeners.Addr || g.listeners.ClusterModeAddr.Port == g.listeners.TLSPort {
		cfg.ClusterModePort = 0
	}
	c := *cfg.Cluster
	d := g.member.Topology()
	if me := d.LocalMember(); me != nil {
		c.PeerPort, c.GossipPort, c.ActorPort = me.PeerPort, me.GossipPort, me.ActorPort
	}
	c.Join = slices.Clone(c.Join)
	for i := range d.Members {
		if m := &d.Members[i]; m.Number != d.Self {
			c.Join = append(c.Join, net.JoinHostPort(m.Host, strconv.Itoa(m.GossipPort)))
		}
	}
	c.Expect = 0 // the cluster already exists
	cfg.Cluster = &c
	return cfg, true
}

// ShutdownElapsed returns how long the current shutdown has been running or, within forceWindow of a failed save, how
// long ago that save failed. Otherwise it returns 0.
func (g *Gateway) ShutdownElapsed() time.Duration {
	g.shutdown.mu.Lock()
	defer g.shutdown.mu.Unlock()
	switch h := g.shutdown.current; {
	case h != nil:
		return time.Since(h.began)
	case time.Since(g.shutdown.saveFailedAt) < forceWindow:
		return time.Since(g.shutdown.saveFailedAt)
	}
	return 0
}

// setMember records that the node has joined a cluster.
func (s *shutdown) setMember(m *member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.member = m
}

// Begin implements session.Shutdown.
func (s *shutdown) Begin(o session.ShutdownOptions, failed func(reply.Error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch h := s.current; {
	case s.stopped:
		return
	case o.Now && !o.Save && (o.NoSave || s.member != nil && len(s.member.Topology().Members) > 1):
		s.stopLocked()
		return
	case h == nil:
		ctx, cancel := context.WithCancelCause(context.Background())
		s.current = &handoff{cancel: cancel, began: time.Now(), done: make(chan struct{})}
		go s.run(ctx, s.current, s.member)
	case h.cancelled:
		go func() {
			<-h.done
			s.Begin(o, failed)
		}()
		return
	}
	s.current.mergeOptions(o)
	if failed != nil {
		s.current.onFailure = append(s.current.onFailure, failed)
	}
}

// Abort implements session.Shutdown.
func (s *shutdown) Abort() bool {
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
func (s *shutdown) stopLocked() {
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
func (s *shutdown) run(ctx context.Context, h *handoff, m *member) {
	defer close(h.done)
	shards, err := s.handOffOrSave(ctx, h, m)
	if !s.finish(ctx, h, shards, err) {
		return
	}
	s.cancelLeave(m)
	reason := errShutdown
	if !errors.Is(context.Cause(ctx), errAborted) {
		reason = reply.Error(fmt.Sprintf("ERR Shutdown cancelled because this node cannot hand off its data (%v). SHUTDOWN FORCE stops it anyway and loses %s", err, formatCount(s.g.keyCount(), "key")))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = nil
	if errors.As(err, new(saveError)) {
		if reason = errShutdown; time.Since(s.saveFailedAt) > forceWindow {
			s.saveFailedAt = time.Now()
		}
	}
	for _, f := range h.onFailure {
		f(reason)
	}
}

// handOffOrSave saves the keys if SAVE was requested, and moves the node's shards to other nodes. If no node can take
// them, it saves the local keys instead, unless they are already in the on-disk log. It returns the number of shards
// that the node held.
func (s *shutdown) handOffOrSave(ctx context.Context, h *handoff, m *member) (shards int, err error) {
	if m != nil && isWitness(m.Topology()) {
		return 0, s.leaveAsWitness(ctx, m)
	}
	others := m != nil && len(m.Topology().Members) > 1
	if s.options(h).Save && others {
		if err := s.g.rdb.saveAndWait(ctx); err != nil && s.options(h).IgnoreSaveError {
			s.notify("Could not save the keys to %s (%v). Continuing, because the shutdown is forced.", s.g.rdb.Path(), err)
		} else if err != nil {
			return 0, saveError{err}
		}
	}
	opts := s.options(h)
	if opts.Now && others {
		return 0, errHandoffSkipped
	}
	save := !opts.NoSave && (opts.Save || s.g.rdb.hasSavePoints())
	if save && !others && s.g.storage.dir != "" { // Like Redis, update the RDB file even if there is a log.
		if err := s.g.rdb.saveOnShutdown(ctx); err != nil && !opts.IgnoreSaveError {
			return 0, saveError{err}
		} else if err != nil {
			s.notify("Could not save the keys to %s (%v), but they are preserved in the append-only log.", s.g.rdb.Path(), err)
		}
	}
	save = save && s.g.storage.dir == ""
	if err = catalog.NoEligibleMember; m != nil {
		shards = m.ShardCount()
		if err = s.prepareRestart(ctx, m); !errors.Is(err, errGracefulRestart) && !errors.Is(err, cluster.ErrShardsRetained) {
			err = s.leave(ctx, m, save)
		}
	}
	if save && (errors.Is(err, catalog.NoEligibleMember) || err != nil && opts.Force && ctx.Err() == nil) {
		if failed := s.g.rdb.saveOnShutdown(ctx); failed != nil {
			return 0, saveError{failed}
		}
		err = catalog.NoEligibleMember
		if m != nil && cluster.HasWitness(m.Topology()) {
			_ = m.Cluster.AnnounceShutdown() // the witness then waits for a new cluster
		}
	}
	return shards, err
}

// options returns the options that have been requested for h so far.
func (s *shutdown) options(h *handoff) session.ShutdownOptions {
	s.mu.Lock()
	defer s.mu.Unlock()
	return h.options
}

// finish reports the result of the handoff to the operator and stops the node. It returns true if the shutdown was
// cancelled instead.
func (s *shutdown) finish(ctx context.Context, h *handoff, shards int, err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stopped: // the node was stopped without waiting for the handoff
		return false
	case err == nil:
		s.notify("Handed off %s to other nodes. No data was lost.", formatCount(int64(shards), "shard"))
	case errors.Is(err, errGracefulRestart):
		s.notify("Handed off %s to other nodes until this node restarts. No data was lost.", formatCount(int64(shards), "shard"))
	case errors.Is(err, cluster.ErrShardsRetained):
		s.notify("This node's data (%s) is on disk and will be served again when the node restarts.", formatCount(s.g.keyCount(), "key"))
	case errors.Is(err, catalog.NoEligibleMember), errors.Is(err, errWitness), errors.Is(err, errHandoffSkipped):
	case errors.Is(context.Cause(ctx), errAborted):
		s.notify("Shutdown aborted. This node keeps running with its remaining shards.")
		h.cancelled = true
	case errors.As(err, new(saveError)) && h.options.IgnoreSaveError:
		s.notify("Could not save the keys (%v): %s lost.", err, formatCountIs(s.g.keyCount(), "key"))
	case errors.As(err, new(saveError)):
		s.notify("Shutdown cancelled because the keys could not be saved: %v. Press Ctrl-C again within %.0f s to stop anyway and lose %s.",
			err, forceWindow.Seconds(), formatCount(s.g.keyCount(), "key"))
		h.cancelled = true
	case h.options.Force:
		s.notify("Could not hand off all shards (%v): %s lost.", err, formatCountIs(s.g.keyCount(), "key"))
	default:
		s.notify("Shutdown cancelled because this node cannot hand off its data: %v.", err)
		h.cancelled = true
	}
	if !h.cancelled {
		s.stopLocked()
	}
	return h.cancelled
}

// cancelLeave resumes serving clients and tells the cluster that the node is no longer leaving.
func (s *shutdown) cancelLeave(m *member) {
	s.g.Server.ResumeAccepting()
	if m == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), cancelLeaveTimeout)
	defer cancel()
	if err := m.CancelLeave(ctx); err != nil {
		s.notify("The cluster still considers this node to be leaving (%v).", err)
	}
}

func (s *shutdown) notify(format string, args ...any) { s.notifier.printf(format, args...) }

// leave moves the node's shards to other nodes and removes it from the cluster. It reports progress at most once per
// second.
func (s *shutdown) leave(ctx context.Context, m *member, willSave bool) error {
	done := make(chan error, 1)
	go func() { done <- m.Leave(ctx, willSave) }()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	last := 0
	for {
		select {
		case err := <-done:
			return err
		case <-ticker.C:
			if left := m.ShardCount(); left != last {
				s.reportRemaining(left, last == 0, m.Topology().LocalMember())
				last = left
			}
		}
	}
}

// reportRemaining tells the operator how many shards remain to be handed off. The first report also explains how to
// skip the handoff.
func (s *shutdown) reportRemaining(shards int, first bool, me *topology.Member) {
	text := fmt.Sprintf("Handing off shards to other nodes: %s remaining.", formatCount(int64(shards), "shard"))
	switch {
	case first && me != nil && me.DiskID != 0:
		text += " Press Ctrl-C again to stop now and leave them on this node's disk."
	case first:
		text += " Press Ctrl-C again to stop now and lose them."
	}
	if shards > 0 {
		s.notify("%s", text)
	}
}

// keyCount returns the number of keys in the node's shards.
func (g *Gateway) keyCount() (keys int64) {
	for _, h := range g.Node.Env.Shards {
		if h.RemotePrimary() == 0 {
			keys += h.Stats().Keys.Load()
		}
	}
	return keys
}

// formatCount formats n with thousands separators, followed by the singular or plural noun, as in "1,200 keys".
func formatCount(n int64, what string) string {
	if n == 1 {
		return "1 " + what
	}
	text := strconv.FormatInt(n, 10)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text + " " + what + "s"
}

func formatCountIs(n int64, what string) string {
	if n == 1 {
		return formatCount(n, what) + " is"
	}
	return formatCount(n, what) + " are"
}
