package credentials

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
)

const (
	// checkInterval is how often the files are read.
	checkInterval = 500 * time.Millisecond
	// probeEvery is the number of checks between handshakes while no file changes.
	probeEvery = 6
)

// Options configures a Monitor.
type Options struct {
	Clock    *clock.Clock
	Topology *topology.Store
	Peers    *peer.Network
	Samples  *stats.Sampler // receives the reports in its field Credentials
	Settings *config.Store
	Secret   nodeauth.Secret
	Logger   *slog.Logger
}

// Monitor checks a node's credentials periodically. It has its own goroutine, because it waits for files and peers.
type Monitor struct {
	Options
	cancel  context.CancelFunc
	running sync.WaitGroup

	checks     int             // the number of checks so far
	generation int             // certs.Status.Generation at the last check
	problems   []string        // the problems at the last check, which have been logged
	candidate  nodeauth.Secret // the secret on disk that was last tried
	refusal    error           // why candidate was not adopted, or nil if there is no candidate
	catchingUp bool            // the peers have candidate on disk too, so it is tried at every check
}

// Start starts a Monitor.
func Start(o Options) *Monitor {
	ctx, cancel := context.WithCancel(context.Background())
	m := &Monitor{Options: o, cancel: cancel}
	m.running.Go(func() {
		ticker := o.Clock.NewSharedTicker(checkInterval)
		defer ticker.Stop()
		for ; ctx.Err() == nil; m.checks++ {
			m.check(ctx)
			select {
			case <-ticker.C:
			case <-ctx.Done():
			}
		}
	})
	return m
}

// Stop stops the Monitor and waits for its goroutine.
func (m *Monitor) Stop() {
	m.cancel()
	m.running.Wait()
}

func (m *Monitor) check(ctx context.Context) {
	tls, report := m.Settings.TLS().Status(), &stats.Credentials{}
	reloaded := tls.Generation != m.generation
	m.generation = tls.Generation
	if reloaded {
		m.Logger.Info("TLS configuration reloaded")
	}
	add := func(problem string, err error) {
		if err == nil || ctx.Err() != nil {
			return
		}
		text := fmt.Sprintf("%s: %v", problem, err)
		report.Problems = append(report.Problems, text)
		if !slices.Contains(m.problems, text) {
			m.Logger.Warn(problem, "error", err)
		}
	}
	add("the TLS files on disk were refused, and the previous ones stay in use", tls.Refused)
	add("a certificate in use is invalid", tls.Defect)
	add("a restart would load other TLS files", m.Settings.CheckTLSSaved())
	add("the cluster secret on disk differs from the one in use", m.reloadSecret(ctx))
	m.problems = report.Problems
	if !tls.Expiry.IsZero() {
		report.CertExpiry, report.CertFile = tls.Expiry.UnixMilli(), tls.ExpiryFile
	}
	report.NodeCAs, report.ClientCAs, report.TwoSecrets = tls.NodeCAs, tls.ClientCAs, m.Secret.Rotating()
	m.Samples.Credentials.Store(report)
	m.probe(ctx, reloaded)
}

// peers returns the other members.
func (m *Monitor) peers() []topology.Member {
	topo := m.Topology.Load()
	return slices.DeleteFunc(slices.Clone(topo.Members), func(p topology.Member) bool { return p.Number == topo.Self })
}

// probe makes a handshake with every peer after a reload. Otherwise it periodically tries the peers that have rejected
// one, and one other peer in turn, because a peer's change can affect only the connections towards it. Without TLS that
// turn is skipped, because gossip checks the secret all the time.
func (m *Monitor) probe(ctx context.Context, reloaded bool) {
	if !reloaded && m.checks%probeEvery != 0 {
		return
	}
	var probes sync.WaitGroup
	peers, net := m.peers(), m.Peers
	for i, p := range peers {
		due := net.ClientTLS != nil && (reloaded || i == m.checks/probeEvery%len(peers))
		if net.Reachable(p.Number) && (due || net.Rejection(&p) != nil) { // An unreachable peer is redialed anyway.
			probes.Go(func() { net.Probe(ctx, &p) })
		}
	}
	probes.Wait()
}

// reloadSecret adopts the secret on disk if it has changed, or returns the reason for not doing so.
func (m *Monitor) reloadSecret(ctx context.Context) error {
	next, err := m.Secret.OnDisk()
	if err != nil || next.Equal(m.Secret) {
		m.refusal = nil
		return err
	}
	if m.refusal != nil && !m.catchingUp && next.Equal(m.candidate) && m.checks%probeEvery != 0 {
		return m.refusal
	}
	if m.candidate, m.refusal = next, m.trySecret(ctx, next, nodeauth.Peer); m.refusal == nil {
		m.Secret.Adopt(next)
		m.Logger.Warn("cluster secret reloaded", "file", next.String(), "two_secrets", next.Rotating())
		return nil
	}
	m.refusal = m.trySecret(ctx, next, nodeauth.FileCheck)
	if m.catchingUp = m.refusal == nil; m.catchingUp {
		m.refusal = m.catchUp(ctx, next)
	}
	return m.refusal
}

// catchUp makes up for missed steps of a rotation to next, which the peers have on disk too. The node accepts next at
// once, and signs with it when all peers accept it. reloadSecret drops the old secret when all peers have done the
// same. The result says why next is not in effect yet.
func (m *Monitor) catchUp(ctx context.Context, next nodeauth.Secret) error {
	accepting, signing, ok := m.Secret.StepsTo(next)
	if !ok {
		return fmt.Errorf("%s has changed too often during one rotation; restore its previous contents", next)
	}
	m.Secret.Adopt(accepting)
	if m.trySecret(ctx, signing, nodeauth.Peer) == nil {
		m.Secret.Adopt(signing)
	}
	return fmt.Errorf("the nodes are changing over to %s; wait for that before you restart one", next)
}

// trySecret returns nil if next works with every peer that is not down. Unlike a certificate, a wrong secret would cut
// the node off immediately, because every gossip packet depends on it.
func (m *Monitor) trySecret(ctx context.Context, next nodeauth.Secret, purpose nodeauth.Purpose) error {
	var probes sync.WaitGroup
	peers := m.peers()
	errs := make([]error, len(peers))
	for i, p := range peers {
		probes.Go(func() {
			switch err := m.Peers.TrySecret(ctx, &p, next, purpose); {
			case errors.Is(err, nodeauth.ErrWrongRecipient): // The peer has restarted, and accepts next.
			case errors.Is(err, nodeauth.ErrMismatch):
				errs[i] = fmt.Errorf("%s would cut this node off from %s; give all nodes the same file, and "+
					"they adopt it without a restart", next, p.Name)
			case err != nil && p.State != topology.Down:
				errs[i] = fmt.Errorf("%s cannot be tested until this node can connect to %s", next, p.Name)
			}
		})
	}
	probes.Wait()
	return cmp.Or(errs...)
}
