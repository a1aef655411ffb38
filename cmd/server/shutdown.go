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

// shutdown ends a node after a signal or SHUTDOWN: it moves the node's shards to the other nodes first. It implements
// session.Shutdown.
type shutdown struct {
	g        *Gateway
	notifier notifier
	// over is closed when the node must end now.
	done chan struct{}

	mu           sync.Mutex
	member       *member   // nil: the node is in no cluster, or not yet
	current      *handoff  // nil: nothing is being handed over
	saveFailedAt time.Time // since when the keys cannot be saved; older than insistFor: this does not count any more
	stopped      bool      // over is closed
	superseded   bool      // as another node has taken over this one's shards
}

// teller tells a person something. It may be nil.
type notifier func(string)

func (t notifier) printf(format string, args ...any) {
	if t != nil {
		t(fmt.Sprintf(format, args...))
	}
}

// handover is one attempt to hand the node's shards over.
type handoff struct {
	cancel    context.CancelCauseFunc
	options   session.ShutdownOptions // by all who have asked for it
	began     time.Time
	onFailure []func(reply.Error) // of the clients that wait
	cancelled bool                // it has failed, and the node tells the cluster that it stays
	done      chan struct{}       // closed when it is over
}

// ask adds what another one wants.
func (h *handoff) mergeOptions(o session.ShutdownOptions) {
	h.options.Force = h.options.Force || o.Force
	h.options.Now = h.options.Now || o.Now
	h.options.IgnoreSaveError = h.options.IgnoreSaveError || o.IgnoreSaveError
	if o.Save || o.NoSave {
		h.options.Save, h.options.NoSave = o.Save, o.NoSave
	}
}

// saveError tells that the keys could not be saved.
type saveError struct{ error }

var (
	errAborted        = errors.New("it was aborted")
	errHandoffSkipped = errors.New("SHUTDOWN NOW skips the handover")
)

const (
	// errShutdown is Redis's for clients whose SHUTDOWN was aborted.
	errShutdown reply.Error = "ERR Errors trying to SHUTDOWN. Check logs."
	// stayFor is how long a node whose shutdown has failed tries to tell the catalog that it stays.
	cancelLeaveTimeout = 10 * time.Second
	// insistFor is how long after a failure to save the keys another signal ends the node all the same.
	forceWindow = 10 * time.Second
)

// Shutdown moves the node's shards to the others, or saves the keys if there are none, and then closes Ended. With
// now it closes Ended at once, and the node's data is lost.
func (g *Gateway) Shutdown(now bool) {
	g.shutdown.Begin(session.ShutdownOptions{Now: now, NoSave: now, Force: true}, nil)
}

// Signalled is Shutdown with the options of a setting, shutdown-on-sigint or shutdown-on-sigterm.
func (g *Gateway) ShutdownOnSignal(setting string) {
	has := func(word string) bool { return slices.Contains(strings.Fields(g.Server.Config.Value(setting)), word) }
	g.shutdown.Begin(session.ShutdownOptions{Now: has("now"), Save: has("save"), NoSave: has("nosave"), Force: true, IgnoreSaveError: has("force")}, nil)
}

// Ended is closed when the node must end. The caller then calls Stop.
func (g *Gateway) Done() <-chan struct{} { return g.shutdown.done }

// depose ends the node, as another one has taken its shards over while it did not answer.
func (s *shutdown) stopSuperseded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.superseded = true
		s.stopLocked()
	}
}

// Anew tells whether a node that has ended is to start again, as another one has taken over its shards while it did not answer,
// and returns the configuration for that: at the same addresses, and with whom it knew.
func (g *Gateway) RejoinConfig(cfg Config) (Config, bool) {
	g.shutdown.mu.Lock()
	defer g.shutdown.mu.Unlock()
	if !g.shutdown.superseded {
		return cfg, false
	}
	cfg.Port, cfg.ClusterModePort, cfg.PortExplicit = g.listeners.clientAddr.Port, g.listeners.clusterModeAddr.Port, true
	if !g.listeners.fixedPort {
		cfg.DerivedPorts = nil
	}
	if g.listeners.clusterModeAddr == g.listeners.clientAddr || g.listeners.clusterModeAddr.Port == g.listeners.TLSPort {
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
	c.Expect = 0 // there is a cluster
	cfg.Cluster = &c
	return cfg, true
}

// LeavingFor returns how long ago the node was told to end, 0 if it was not.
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

// joined tells that the node is in a cluster.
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

// end closes over. The caller holds the mutex.
func (s *shutdown) stopLocked() {
	if !s.stopped {
		s.stopped = true
		close(s.done)
	}
	if s.current != nil {
		s.current.cancel(nil)
	}
}

// run moves the shards, and then ends the node or tells the waiting clients that it goes on.
func (s *shutdown) run(ctx context.Context, h *handoff, m *member) {
	defer close(h.done)
	shards, err := s.handOffOrSave(ctx, h, m)
	if !s.finish(ctx, h, shards, err) {
		return
	}
	s.cancelLeave(m)
	reason := errShutdown
	if !errors.Is(context.Cause(ctx), errAborted) {
		reason = reply.Error(fmt.Sprintf("ERR this node goes on, as it cannot hand over its data (%v). SHUTDOWN FORCE ends it "+
			"all the same, and loses %s", err, formatCount(s.g.keyCount(), "key")))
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

// part saves the keys, if somebody has asked for that, and gives the node's shards to others. If nobody can take them it
// saves what it has, unless that is on its disk.
func (s *shutdown) handOffOrSave(ctx context.Context, h *handoff, m *member) (shards int, err error) {
	if m != nil && isWitness(m.Topology()) {
		return 0, s.leaveAsWitness(ctx, m)
	}
	others := m != nil && len(m.Topology().Members) > 1
	if s.options(h).Save && others {
		if err := s.g.rdb.saveAndWait(ctx); err != nil && s.options(h).IgnoreSaveError {
			s.notify("The keys could not be saved to %s (%v). The shutdown continues, because it is forced.", s.g.rdb.Path(), err)
		} else if err != nil {
			return 0, saveError{err}
		}
	}
	opts := s.options(h)
	if opts.Now && others {
		return 0, errHandoffSkipped
	}
	save := !opts.NoSave && (opts.Save || s.g.rdb.hasSavePoints())
	if save && !others && s.g.storage.dir != "" { // Like Redis, it brings the file up to date even though it has a log.
		if err := s.g.rdb.saveOnShutdown(ctx); err != nil && !opts.IgnoreSaveError {
			return 0, saveError{err}
		} else if err != nil {
			s.notify("The keys could not be saved to %s (%v), but they are in the log.", s.g.rdb.Path(), err)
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
			_ = m.Cluster.AnnounceShutdown() // the witness waits for a new cluster then
		}
	}
	return shards, err
}

// asked returns what is asked of a shutdown by now.
func (s *shutdown) options(h *handoff) session.ShutdownOptions {
	s.mu.Lock()
	defer s.mu.Unlock()
	return h.options
}

// goesOn tells whether the node goes on after a handover that has ended so. If not, it
// is told to end.
func (s *shutdown) finish(ctx context.Context, h *handoff, shards int, err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stopped: // somebody did not want to wait
		return false
	case err == nil:
		s.notify("Handed %s to the other nodes: nothing was lost.", formatCount(int64(shards), "shard"))
	case errors.Is(err, errGracefulRestart):
		s.notify("Handed %s to the other nodes, until this one is started again: nothing was lost.", formatCount(int64(shards), "shard"))
	case errors.Is(err, cluster.ErrShardsRetained):
		s.notify("What this node has is on its disk (%s), and is served again when it is started again.", formatCount(s.g.keyCount(), "key"))
	case errors.Is(err, catalog.NoEligibleMember), errors.Is(err, errWitness), errors.Is(err, errHandoffSkipped):
	case errors.Is(context.Cause(ctx), errAborted):
		s.notify("The shutdown was aborted: this node goes on, with the shards that it still has.")
		h.cancelled = true
	case errors.As(err, new(saveError)) && h.options.IgnoreSaveError:
		s.notify("The keys cannot be saved (%v): %s lost.", err, formatCountIs(s.g.keyCount(), "key"))
	case errors.As(err, new(saveError)):
		s.notify("This node goes on, as its keys cannot be saved: %v. Another Ctrl-C within %.0f s ends it, and loses %s.",
			err, forceWindow.Seconds(), formatCount(s.g.keyCount(), "key"))
		h.cancelled = true
	case h.options.Force:
		s.notify("Not everything could be handed over (%v): %s lost.", err, formatCountIs(s.g.keyCount(), "key"))
	default:
		s.notify("This node goes on, as it cannot hand over its data: %v.", err)
		h.cancelled = true
	}
	if !h.cancelled {
		s.stopLocked()
	}
	return h.cancelled
}

// stay takes back that the node is leaving.
func (s *shutdown) cancelLeave(m *member) {
	s.g.Server.ResumeAccepting()
	if m == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), cancelLeaveTimeout)
	defer cancel()
	if err := m.CancelLeave(ctx); err != nil {
		s.notify("The cluster still takes this node for one that leaves (%v).", err)
	}
}

func (s *shutdown) notify(format string, args ...any) { s.notifier.printf(format, args...) }

// leave hands the node's shards to the others, and says each second how many are left.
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

// tellLeft says how many shards there are still to hand over, and at first how to end without
// that.
func (s *shutdown) reportRemaining(shards int, first bool, me *topology.Member) {
	text := fmt.Sprintf("Handing over to the other nodes: %s left.", formatCount(int64(shards), "shard"))
	switch {
	case first && me != nil && me.DiskID != 0:
		text += " Another Ctrl-C leaves them on this node's disk."
	case first:
		text += " Another Ctrl-C loses them."
	}
	if shards > 0 {
		s.notify("%s", text)
	}
}

// keys returns how many keys there are in the node's shards.
func (g *Gateway) keyCount() (keys int64) {
	for _, h := range g.Node.Env.Shards {
		if h.RemotePrimary() == 0 {
			keys += h.Engine.Keys.Load()
		}
	}
	return keys
}

// count is a number of things, with a comma before each three digits.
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
