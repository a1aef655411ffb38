package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/actors/system"
)

// controlName is the actor that receives everything; nothing else of a node can
// be reached from outside.
const controlName = "control"

// portAttempts is how often another free port is looked for, if somebody takes
// the one that was found.
const portAttempts = 16

// Kind says what a message's payload is.
type Kind uint32

// Joining marks kinds that nodes of no cluster may send.
const Joining Kind = 1 << 16

// Foreign marks kinds that nodes of any cluster may send: a cluster that was recovered is
// another one for the members that were not there.
const Foreign Kind = 1 << 17

// From is the sender of a message.
type From struct {
	ID          string
	Incarnation uint64
	Address     string // of its control messages
	ClusterID   string // empty: it is in none
	Epoch       uint64 // of the catalog as it knows it, maybe an old one
}

// Config says who this node is. The functions may be called from any goroutine at
// any time.
type Config struct {
	// Bind is the address to listen at, empty: all of them. Port 0: any free one.
	Bind string
	Port int
	// Advertise is the name or address that others reach this node at, empty: Bind.
	Advertise string
	// ClusterID is empty as long as the node is in no cluster.
	ClusterID func() string
	// Self is this node's identity, never empty, at most 64 bytes, and which start of its process
	// this is.
	Self  func() (id string, incarnation uint64)
	Epoch func() uint64
	// Secret authenticates every connection, with or without TLS.
	Secret auth.Secret
	// TLS is nil if messages are not encrypted. The caller decides whether that is allowed.
	TLS    *TLS
	Logger *slog.Logger
}

// Transport sends and receives control messages. Its methods may be called from
// any goroutine.
type Transport struct {
	config  Config
	addr    string
	port    int
	system  *actor.ActorSystem
	remote  *remote.Remote
	guard   *connGuard
	control *actor.PID

	ctx    context.Context // ends with Stop
	cancel context.CancelFunc
	// stopping is held for reading while Proto.Actor is given a message: its remote
	// panics if it is used after it was stopped.
	stopping     sync.RWMutex
	stopped      bool
	done         chan struct{} // closed when Stop has ended
	running      sync.WaitGroup
	handlerSlots chan struct{} // one for each request that may be answered at a time

	peers                    peers
	requests                 pendingRequests
	handlers                 handlers
	replayFilter             replayFilter // the control actor's own
	inbox                    inbox
	sequence                 atomic.Uint64
	refused, dropped, panics atomic.Uint64
	lastRefusalLog           atomic.Int64 // when a refusal was logged last
	startedAt                time.Time    // reported counts from it
}

// Start opens the port. Messages of kinds without a handler are refused. Start sets the address of the actor
// system, which should have no actors yet.
func Start(system *actor.ActorSystem, config Config) (*Transport, error) {
	host := config.Advertise
	if host == "" {
		host = config.Bind
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return nil, errors.New("transport: no address that others can reach this node at")
	}
	if id, _ := config.Self(); id == "" || len(id) > maxName {
		return nil, fmt.Errorf("transport: an identity of %d bytes", len(id))
	}
	for attempt := 1; ; attempt++ {
		port, err := config.Port, error(nil)
		if port == 0 {
			if port, err = freePort(config.Bind); err != nil {
				return nil, fmt.Errorf("transport: %w", err)
			}
		}
		t := newTransport(system, config, host, port)
		if err = t.start(); err == nil {
			return t, nil
		}
		if config.Port != 0 || attempt == portAttempts {
			return nil, fmt.Errorf("transport: %w", err)
		}
	}
}

func newTransport(system *actor.ActorSystem, config Config, host string, port int) *Transport {
	t := &Transport{
		config: config, addr: net.JoinHostPort(host, strconv.Itoa(port)), port: port, system: system,
		done:         make(chan struct{}),
		handlerSlots: make(chan struct{}, MaxRunning),
		startedAt:    time.Now(),
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.guard = newConnGuard(config.TLS, &auth.Server{Secret: config.Secret, Purpose: auth.Control, IsRecipient: t.isOwnAddr},
		t.refuse)
	t.peers.known = map[string]*peer{}
	t.requests.byID = map[uint64]*pendingRequest{}
	// A transport that takes the place of another goes on where time is, so that
	// what it sends is never taken for copies.
	t.sequence.Store(uint64(t.startedAt.UnixNano()))
	t.requests.next = uint64(t.startedAt.UnixNano())
	t.lastRefusalLog.Store(-int64(refusalLogInterval))
	return t
}

// isOwnAddr reports whether addr, which an authenticated peer has dialed, is this node's advertised address. Peers
// that learned the address from gossip dial the IP address that an advertised name resolves to.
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
	own, _ := net.DefaultResolver.LookupIP(ctx, "ip", advertised) // A name that does not resolve matches nothing.
	return slices.ContainsFunc(own, net.ParseIP(host).Equal)
}

// freePort returns a port that was free just now.
func freePort(bind string) (int, error) {
	l, err := net.Listen("tcp", net.JoinHostPort(bind, "0"))
	if err != nil {
		return 0, err
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port, nil
}

// start starts Proto.Actor's remote and the actor that everything is for.
func (t *Transport) start() (err error) {
	defer func() {
		if r := recover(); r != nil {
			t.cancel()
			err = panicError(r)
		}
	}()
	bind := t.config.Bind
	if strings.Contains(bind, ":") {
		bind = "[" + bind + "]"
	}
	config := remote.Configure(bind, t.port,
		remote.WithAdvertisedHost(t.addr),
		remote.WithServerOptions(t.serverOptions()...),
		remote.WithDialOptions(t.dialOptions()...),
		remote.WithEndpointWriterBatchSize(maxBatch),
		remote.WithEndpointWriterQueueSize(maxBatch), // it grows
		func(c *remote.Config) { c.MaxRetryCount = 1 })
	r := remote.NewRemote(t.system, config)
	startRemote(r, t.system, config)
	t.remote = r
	props := actor.PropsFromFunc(t.receive, actor.WithMailbox(actor.Unbounded(&t.inbox)), system.AlwaysRestart())
	if t.control, err = t.system.Root.SpawnNamed(props, controlName); err != nil {
		t.shutdown()
	}
	return err
}

// failure is what Proto.Actor panicked with, which wraps no cause: that the port is
// taken is all that somebody can do something about.
func panicError(panicked any) error {
	text := fmt.Sprint(panicked)
	if taken := syscall.EADDRINUSE; strings.HasSuffix(text, taken.Error()) {
		return fmt.Errorf("%s%w", strings.TrimSuffix(text, taken.Error()), taken)
	}
	return errors.New(text)
}

// Addr returns the host:port that others reach this node at.
func (t *Transport) Addr() string { return t.addr }

// Port returns the port.
func (t *Transport) Port() int { return t.port }

// Refused returns how many connections, frames and messages were refused.
func (t *Transport) Refused() uint64 { return t.refused.Load() }

// Dropped returns how many messages were lost at this node: to peers that are down,
// cannot be reached or do not keep up, and as this node's handlers did not.
func (t *Transport) Dropped() uint64 { return t.dropped.Load() }

// Panics returns how many handlers have panicked.
func (t *Transport) Panics() uint64 { return t.panics.Load() }

// Stop closes the port and all connections. Requests under way fail; it returns
// when the handlers of others' requests have. No handler may call it.
func (t *Transport) Stop() {
	t.stopping.Lock()
	first := !t.stopped
	t.stopped = true
	t.stopping.Unlock()
	if first {
		t.shutdown()
		close(t.done)
	}
	<-t.done
}

// shut ends what start has started. Proto.Actor's own graceful shutdown is not
// asked: it may send on a closed channel and waits ten seconds for streams that
// never end.
func (t *Transport) shutdown() {
	t.cancel()
	t.requests.fail(nil, ErrStopped)
	t.guard.close()
	t.remote.Shutdown(false)
	for _, id := range []string{controlName, "activator", "EndpointSupervisor"} {
		if _, alive := t.system.ProcessRegistry.GetLocal(id); alive {
			_ = t.system.Root.StopFuture(t.system.NewLocalPID(id)).Wait()
		}
	}
	t.running.Wait()
}

// refuse counts a refusal, and logs it if reportEvery has passed since the last one.
func (t *Transport) refuse(what, from string, err error) {
	if t.ctx.Err() != nil {
		return // connections that end with the port
	}
	total := t.refused.Add(1)
	now := int64(time.Since(t.startedAt))
	last := t.lastRefusalLog.Load()
	if now-last >= int64(refusalLogInterval) && t.lastRefusalLog.CompareAndSwap(last, now) {
		t.config.Logger.Warn("refused on the port of control messages",
			"what", what, "from", from, "why", err, "refused so far", total)
	}
}
