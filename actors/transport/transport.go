package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/system"
)

// controlName is the name of the actor that receives all control messages. No other actor is reachable from outside the
// node.
const controlName = "control"

// Kind identifies the type of a message's payload.
type Kind uint32

// AllowBeforeJoin is a flag for message kinds that a node may send before it belongs to a cluster.
const AllowBeforeJoin Kind = 1 << 16

// AllowCrossCluster is a flag for message kinds that may pass between clusters. It is needed because a recovered
// cluster has a new ID, and members that missed the recovery do not know that ID.
const AllowCrossCluster Kind = 1 << 17

// From identifies the sender of a message.
type From struct {
	ID          string
	Incarnation uint64
	Address     string // the sender's control address
	ClusterID   string // empty if the sender has not joined a cluster
	Epoch       uint64 // the latest catalog epoch that the sender knew
}

// Config configures a Transport. Its functions must be safe to call from any goroutine at any time.
type Config struct {
	Network network.Network
	// Bind is the address to listen on, or "" for all interfaces. If Port is 0, any free port is used.
	Bind string
	Port int
	// Advertise is the host name or address that other nodes use to reach this node. It defaults to Bind.
	Advertise string
	// ClusterID returns the node's cluster ID, or "" if it has not joined a cluster.
	ClusterID func() string
	// Self returns the node's ID, which must be 1 to 64 bytes long, and its incarnation. Epoch returns the latest
	// catalog epoch that the node knows.
	Self  func() (id string, incarnation uint64)
	Epoch func() uint64
	// Secret authenticates every connection, with or without TLS.
	Secret nodeauth.Secret
	// OnRejection, if set, is called when a dial fails because of the credentials of either side. It must not block.
	OnRejection func(addr string, err error)
	// TLS is nil if messages are not encrypted. The caller decides whether that is allowed.
	TLS    *certs.Source
	Logger *slog.Logger
}

// Transport sends and receives control messages. It is safe for concurrent use.
type Transport struct {
	config   Config
	addr     string
	port     int
	system   *actor.ActorSystem
	listener net.Listener
	auth     *nodeauth.Server
	control  *actor.PID

	ctx    context.Context // cancelled by Stop
	cancel context.CancelFunc
	// stopping is read-locked while a message is sent, so that no writer starts once Stop waits for running.
	stopping     sync.RWMutex
	stopOnce     sync.Once
	running      sync.WaitGroup // request handlers, and the goroutines of the port and its connections
	handlerSlots chan struct{}  // semaphore that limits concurrent request handlers

	peers                    peers
	requests                 pendingRequests
	handlers                 handlers
	replayFilter             replayFilter // accessed only by the control actor
	inbox                    inbox
	connections              atomic.Int64 // incoming connections, including unauthenticated ones
	sequence                 atomic.Uint64
	refused, dropped, panics atomic.Uint64
	lastRefusalLog           atomic.Int64 // nanoseconds since startedAt
	lastRejectionLog         atomic.Int64 // nanoseconds since startedAt
	startedAt                time.Time
}

// Start opens the control port. Incoming messages are refused until a handler is registered for their kind. Start sets
// the actor system's address and registers a resolver, so the system must not have any actors yet.
func Start(system *actor.ActorSystem, config Config) (*Transport, error) {
	host := config.Advertise
	if host == "" {
		host = config.Bind
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return nil, errors.New("transport: no address to advertise to other nodes")
	}
	if id, _ := config.Self(); id == "" || len(id) > maxName {
		return nil, fmt.Errorf("transport: invalid node ID length %d", len(id))
	}
	listener, err := config.Network.Listen("tcp", net.JoinHostPort(config.Bind, strconv.Itoa(config.Port)))
	if err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	t := newTransport(system, config, host, listener.Addr().(*net.TCPAddr).Port)
	if err := t.start(listener); err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	return t, nil
}

func newTransport(system *actor.ActorSystem, config Config, host string, port int) *Transport {
	t := &Transport{
		config: config, addr: net.JoinHostPort(host, strconv.Itoa(port)), port: port, system: system,
		handlerSlots: make(chan struct{}, MaxRunning),
		startedAt:    time.Now(),
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.auth = &nodeauth.Server{Secret: config.Secret, Purpose: nodeauth.Control, IsRecipient: t.isOwnAddr}
	t.peers.known = map[string]*peer{}
	t.requests.byID = map[uint64]*pendingRequest{}
	// Start the counters at the current time. If this transport replaces an earlier one, peers then do not mistake its
	// messages for duplicates.
	t.sequence.Store(uint64(t.startedAt.UnixNano()))
	t.requests.next = uint64(t.startedAt.UnixNano())
	t.lastRefusalLog.Store(-int64(refusalLogInterval))
	t.lastRejectionLog.Store(-int64(refusalLogInterval))
	return t
}

// isOwnAddr reports whether addr, which an authenticated peer has dialed, is this node's advertised address. If the
// node advertises a host name, that name's IP addresses match too, because gossip carries only IP addresses.
func (t *Transport) isOwnAddr(addr string) bool {
	if addr == t.addr {
		return true
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil || port != strconv.Itoa(t.port) {
		return false
	}
	ctx, cancel := context.WithTimeout(t.ctx, connectTimeout)
	defer cancel()
	advertised, _, _ := net.SplitHostPort(t.addr)
	// A name that does not resolve matches nothing.
	advertisedIPs, _ := t.config.Network.LookupIP(ctx, advertised)
	return slices.ContainsFunc(advertisedIPs, net.ParseIP(host).Equal)
}

// start joins the transport to the actor system, starts the control actor and then accepts connections.
func (t *Transport) start(listener net.Listener) (err error) {
	t.listener = listener
	t.system.ProcessRegistry.Address = t.addr
	t.system.ProcessRegistry.RegisterAddressResolver(t.resolve)
	props := actor.PropsFromFunc(t.receive, actor.WithMailbox(actor.Unbounded(&t.inbox)), system.AlwaysRestart())
	if t.control, err = t.system.Root.SpawnNamed(props, controlName); err != nil {
		t.cancel()
		listener.Close()
		return err
	}
	t.running.Go(t.acceptLoop)
	return nil
}

// Addr returns the host:port that other nodes use to reach this node.
func (t *Transport) Addr() string { return t.addr }

// Port returns the port that the transport listens on.
func (t *Transport) Port() int { return t.port }

// Refused returns the number of refused connections, frames and messages.
func (t *Transport) Refused() uint64 { return t.refused.Load() }

// Dropped returns the number of messages that this node has dropped, either because a peer was down, unreachable or too
// slow, or because the local handlers fell behind.
func (t *Transport) Dropped() uint64 { return t.dropped.Load() }

// Panics returns the number of panics in handlers.
func (t *Transport) Panics() uint64 { return t.panics.Load() }

// Stop closes the port and all connections, fails pending requests, and waits for running request handlers to return.
// It must not be called from a handler.
func (t *Transport) Stop() {
	t.stopOnce.Do(func() {
		t.stopping.Lock()
		t.cancel()
		t.stopping.Unlock()
		t.requests.fail(nil, ErrStopped)
		t.listener.Close()
		_ = t.system.Root.StopFuture(t.control).Wait()
		t.running.Wait()
	})
}

// refuse counts refused input, and logs it at most once per refusalLogInterval.
func (t *Transport) refuse(kind, from string, err error) {
	if t.ctx.Err() != nil {
		return // Connections are expected to fail during shutdown.
	}
	total := t.refused.Add(1)
	if t.mayLog(&t.lastRefusalLog) {
		t.config.Logger.Warn("input refused on control port",
			"kind", kind, "from", from, "error", err, "total", total)
	}
}

// logRejection logs a failed handshake of an outgoing connection, at most once per refusalLogInterval.
func (t *Transport) logRejection(addr string, err error) {
	if p, unknown := t.peer(addr); unknown == nil {
		p.mu.Lock()
		p.unreachableSince = time.Time{} // The node has responded, so connectionLost must not blame the network.
		p.mu.Unlock()
	}
	if t.config.OnRejection != nil {
		t.config.OnRejection(addr, err)
	}
	if t.mayLog(&t.lastRejectionLog) {
		t.config.Logger.Warn("handshake with node failed", "address", addr, "error", err)
	}
}

// mayLog reports whether refusalLogInterval has passed since the time in lastLog, and updates lastLog if so.
func (t *Transport) mayLog(lastLog *atomic.Int64) bool {
	now, last := int64(time.Since(t.startedAt)), lastLog.Load()
	return now-last >= int64(refusalLogInterval) && lastLog.CompareAndSwap(last, now)
}
