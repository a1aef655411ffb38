package membership

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/serf/serf"
	"github.com/troupedb/troupe/actors/syncutil"
)

const (
	// pollInterval is how often the member list is polled for changes. Polling is needed because serf emits no event
	// when a member cancels its departure.
	pollInterval = time.Second
	// eventBuffer is the capacity of the channel for serf's events, which serve only to wake notifyLoop.
	eventBuffer = 256
)

// Membership is this node's gossip endpoint.
type Membership struct {
	conf      Config
	port      int
	serf      *serf.Serf
	admission *admission
	logs      *logAdapter

	ctx          context.Context
	cancel       context.CancelFunc
	changed      chan struct{} // capacity 1; signals that the member list may have changed
	notifierDone chan struct{} // closed after the last call to OnChange
	knownAddrs   atomic.Pointer[func() []string]
	recovery     atomic.Pointer[Recovery] // nil if the cluster was never recovered

	// mu guards the fields below, and serializes this node's announcements with Leave and Shutdown.
	mu            syncutil.LongMutex
	shutDown      bool
	reservedPorts []net.Listener // lower discovery ports, held while this node bootstraps
}

// Stats counts rejected gossip traffic.
type Stats struct {
	// BadInput is the number of invalid packets and connections.
	BadInput uint64
	// Refused is the number of join attempts by nodes that do not belong to this cluster.
	Refused uint64
}

// Start opens the gossip port. The node knows no other members until Join or Discover finds them.
func Start(c Config) (*Membership, error) {
	conf, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	if net.ParseIP(conf.Bind).IsUnspecified() && conf.Advertise == "" {
		return nil, errors.New("an advertise address is required when listening on all interfaces")
	}
	logs := &logAdapter{logger: conf.Logger.With("part", "membership"), now: time.Now}
	logger := log.New(logs, "", 0)
	transport, port, err := conf.listen(logs)
	if err != nil {
		return nil, err
	}
	if conf.Discoverable && conf.Port != 0 {
		conf.discoveryPort = transport.listenForDiscovery(&conf)
	}
	m := &Membership{
		conf: conf, port: port, logs: logs,
		admission: &admission{conf: &conf, log: logs, ownClusterID: conf.ClusterID, conflicts: make(chan struct{}, 1)},
		changed:   make(chan struct{}, 1), notifierDone: make(chan struct{}),
	}
	sc, err := conf.serfConfig(port, transport, logger)
	if err != nil {
		_ = transport.Shutdown()
		return nil, err
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	sc.MemberlistConfig.Keyring = m.newKeyring()
	events := make(chan serf.Event, eventBuffer)
	sc.EventCh = events
	sc.Merge = m.admission
	sc.Tags = conf.tags(conf.ClusterID, Recovery{})
	if m.serf, err = serf.Create(sc); err != nil {
		m.cancel()
		_ = transport.Shutdown()
		return nil, fmt.Errorf("start serf: %w", err)
	}
	local := m.serf.LocalMember()
	self, err := parseMember(&local)
	if err != nil {
		m.cancel()
		_ = m.serf.Shutdown()
		return nil, err
	}
	m.admission.self.Store(&self)
	go m.drainEvents(events)
	go m.notifyLoop()
	go m.maintain()
	return m, nil
}

// Self returns this node as other nodes see it.
func (m *Membership) Self() Member {
	self := *m.admission.self.Load()
	self.ClusterID, self.Recovery = m.admission.clusterID(), m.currentRecovery()
	return self
}

// Members returns all known nodes, including this one, sorted by name.
func (m *Membership) Members() []Member { return parseMembers(m.serf.Members()) }

// ConflictingNode returns the last node that was seen using this node's name at a different address, or nil if there is
// none. The result may be this node's previous incarnation.
func (m *Membership) ConflictingNode() *Member { return m.admission.conflicting.Load() }

// Conflicts returns a channel that receives a value after the result of ConflictingNode has been set. It supports one
// receiver.
func (m *Membership) Conflicts() <-chan struct{} { return m.admission.conflicts }

// Stats returns the counts of rejected traffic since Start.
func (m *Membership) Stats() Stats {
	return Stats{BadInput: m.logs.badInputs.Load(), Refused: m.admission.refused.Load()}
}

// SetClusterID advertises this node's cluster ID and releases the ports that Discover reserved. It fails if the member
// list contains nodes of another cluster.
func (m *Membership) SetClusterID(id string) error {
	if !isHexID(id) {
		return fmt.Errorf("invalid cluster ID %q: want %d hexadecimal digits", id, hexIDLength)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.shutDown {
		return errShutDown
	}
	m.ResetClusterID()
	if err := m.admission.setClusterID(id); err != nil {
		return err
	}
	m.announce()
	m.releasePorts()
	m.wake()
	return nil
}

// SetRecovery advertises that this node's cluster was recovered.
func (m *Membership) SetRecovery(r Recovery) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.shutDown {
		m.recovery.Store(&r)
		m.announce()
	}
}

func (m *Membership) currentRecovery() (r Recovery) {
	if known := m.recovery.Load(); known != nil {
		r = *known
	}
	return r
}

// ResetClusterID discards the cluster ID that this node learned from other nodes, so that it can join a different
// cluster. It does nothing while that cluster still has live members.
func (m *Membership) ResetClusterID() {
	if len(m.bootstrappedAddrs()) == 0 {
		m.admission.clearLearnedClusterID()
	}
}

var errShutDown = errors.New("gossip has been shut down")

// announce broadcasts this node's tags again. The caller must hold m.mu.
func (m *Membership) announce() {
	// SetTags fails if the broadcast times out. The other nodes then get the tags in the next state exchange.
	if err := m.serf.SetTags(m.conf.tags(m.admission.clusterID(), m.currentRecovery())); err != nil {
		m.logs.logger.Debug("cannot broadcast gossip tags", "error", err)
	}
}

// releasePorts closes the ports that were reserved for bootstrapping. The caller must hold m.mu.
func (m *Membership) releasePorts() {
	closeAll(m.reservedPorts)
	m.reservedPorts = nil
}

// Leave announces that this node is leaving. It takes at most about two seconds, and should be followed by Shutdown.
func (m *Membership) Leave() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.shutDown {
		return errShutDown
	}
	m.releasePorts()
	if err := m.serf.Leave(); err != nil {
		return fmt.Errorf("leave: %w", err)
	}
	return nil
}

// Shutdown stops gossiping. Unless Leave was called first, other nodes see this node as failed.
func (m *Membership) Shutdown() error {
	m.mu.Lock()
	m.releasePorts()
	m.shutDown = true
	m.cancel()
	err := m.serf.Shutdown()
	m.mu.Unlock()
	<-m.notifierDone
	return err
}

// drainEvents consumes serf's events, because serf blocks if they are not read.
func (m *Membership) drainEvents(events <-chan serf.Event) {
	for {
		select {
		case <-events:
			m.wake()
		case <-m.serf.ShutdownCh():
			return
		}
	}
}

func (m *Membership) wake() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// notifyLoop logs changes to the member list and passes each new list to OnChange.
func (m *Membership) notifyLoop() {
	defer close(m.notifierDone)
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	var last []Member
	for {
		current := m.Members()
		m.logChanges(last, current)
		if m.conf.OnChange != nil && !slices.Equal(last, current) && m.ctx.Err() == nil {
			m.conf.OnChange(slices.Clone(current))
		}
		last = current
		select {
		case <-m.ctx.Done():
			return
		case <-m.changed:
		case <-ticker.C:
		}
	}
}

// logChanges logs the members that are new, have restarted or have changed status.
func (m *Membership) logChanges(last, current []Member) {
	previous := make(map[string]Member, len(last))
	for _, member := range last {
		previous[member.Name] = member
	}
	for _, member := range current {
		before, known := previous[member.Name]
		if member.ID == m.conf.ID ||
			known && before.Status == member.Status && before.Incarnation == member.Incarnation {
			continue
		}
		m.logs.logger.LogAttrs(m.ctx, slog.LevelInfo, "member", slog.String("name", member.Name),
			slog.String("status", member.Status.String()), slog.String("address", member.GossipAddr()))
	}
}
