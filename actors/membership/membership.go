package membership

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/serf/serf"
)

const (
	// lookEvery is how often the list is compared with the one last handed out
	// unasked: serf tells no event of a member that takes its leave back.
	pollInterval = time.Second
	// eventBuffer is of serf's events, which only wake the one who compares.
	eventBuffer = 256
)

// Membership is this node's part in the gossip.
type Membership struct {
	conf      Config
	port      int
	serf      *serf.Serf
	admission *admission
	logs      *logAdapter

	ctx          context.Context
	cancel       context.CancelFunc
	changed      chan struct{} // of one: something may have
	notifierDone chan struct{} // closed: OnChange is not called any more
	knownAddrs   atomic.Pointer[func() []string]
	recovery     atomic.Pointer[Recovery] // nil: none

	// mu is held by SetClusterID, Leave and Shutdown.
	mu            sync.Mutex
	shutDown      bool
	reservedPorts []net.Listener // lower ports, while this node founds a cluster
}

// Stats counts what was refused.
type Stats struct {
	// BadInput counts packets and streams that were not understood.
	BadInput uint64
	// Refused counts nodes that do not belong here, each time they try.
	Refused uint64
}

// Start begins to listen. The node is alone until Join or Discover finds others.
func Start(c Config) (*Membership, error) {
	conf, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	if ip := net.ParseIP(conf.Bind); ip.IsUnspecified() && ip.To4() == nil && conf.Advertise == "" {
		return nil, errors.New("a node that listens on all addresses has to advertise one")
	}
	r := &logAdapter{logger: conf.Logger.With("part", "membership"), now: time.Now}
	logger := log.New(r, "", 0)
	transport, port, err := conf.listen(logger, r)
	if err != nil {
		return nil, err
	}
	if conf.Discoverable && conf.Port != 0 {
		conf.discoveryPort = transport.listenForDiscovery(&conf)
	}
	m := &Membership{
		conf: conf, port: port, logs: r,
		admission: &admission{conf: &conf, log: r, ownClusterID: conf.ClusterID},
		changed:   make(chan struct{}, 1), notifierDone: make(chan struct{}),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	sc, err := conf.serfConfig(port, transport, logger)
	if err != nil {
		transport.abandon()
		return nil, err
	}
	events := make(chan serf.Event, eventBuffer)
	sc.EventCh = events
	sc.Merge = m.admission
	sc.Tags = conf.tags(conf.ClusterID, Recovery{})
	if m.serf, err = serf.Create(sc); err != nil {
		transport.abandon()
		return nil, fmt.Errorf("start serf: %w", err)
	}
	local := m.serf.LocalMember()
	self, err := parseMember(&local)
	if err != nil {
		_ = m.serf.Shutdown()
		return nil, err
	}
	m.admission.self.Store(&self)
	go m.drainEvents(events)
	go m.notifyLoop()
	go m.maintain()
	return m, nil
}

// Self returns this node's description, as others get it.
func (m *Membership) Self() Member {
	self := *m.admission.self.Load()
	self.ClusterID, self.Recovery = m.admission.clusterID(), m.currentRecovery()
	return self
}

// Members returns all nodes that are known, this one too, in the order of names.
func (m *Membership) Members() []Member { return parseMembers(m.serf.Members()) }

// Namesake returns the last node with this node's name at another address, nil if there is none. It may be this
// node's last process.
func (m *Membership) ConflictingNode() *Member { return m.admission.conflicting.Load() }

// Stats returns what was refused so far.
func (m *Membership) Stats() Stats {
	return Stats{BadInput: m.logs.badInputs.Load(), Refused: m.admission.refused.Load()}
}

// SetClusterID tells the others the identity of this node's cluster, and ends a founding that Discover began. It
// fails if there are members of another cluster.
func (m *Membership) SetClusterID(id string) error {
	if !isHexID(id) {
		return fmt.Errorf("the cluster's identity %q: want %d hexadecimal digits", id, hexIDLength)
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

// SetRecovery tells the others that this node's cluster was recovered.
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

// Forget lets this node join another cluster than the one whose identity it has learned, if that has no members
// any more.
func (m *Membership) ResetClusterID() {
	if len(m.bootstrappedAddrs()) == 0 {
		m.admission.clearLearnedClusterID()
	}
}

var errShutDown = errors.New("the membership was shut down")

// present sends this node's description to the others again. The caller holds m.mu.
func (m *Membership) announce() {
	// It fails if no node took it in time. Then they get it with the next exchange.
	if err := m.serf.SetTags(m.conf.tags(m.admission.clusterID(), m.currentRecovery())); err != nil {
		m.logs.logger.Debug("presenting this node", "error", err)
	}
}

// release gives back the ports held while a cluster was founded. The caller holds m.mu.
func (m *Membership) releasePorts() {
	closeAll(m.reservedPorts)
	m.reservedPorts = nil
}

// Leave tells the others that this node leaves. It takes about two seconds at most. Call Shutdown after it.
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

// Shutdown stops the gossip. Without Leave before it, others see this node fail.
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

// drain reads serf's events, without which serf would stop.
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

// notify logs changes of the list, and calls OnChange with the new one.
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

// logChanges logs members that are new, or have another status.
func (m *Membership) logChanges(last, current []Member) {
	previous := make(map[string]Member, len(last))
	for _, member := range last {
		previous[member.Name] = member
	}
	for _, member := range current {
		before, known := previous[member.Name]
		if member.ID == m.conf.ID || known && before.Status == member.Status && before.Incarnation == member.Incarnation {
			continue
		}
		m.logs.logger.LogAttrs(m.ctx, slog.LevelInfo, "member", slog.String("name", member.Name),
			slog.String("status", member.Status.String()), slog.String("address", member.GossipAddr()))
	}
}
