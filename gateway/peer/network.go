package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Sagas are this node's coordinators and participants.
type Sagas interface {
	// Order carries out an order, of which nothing is kept. The answer is nil if it comes
	// later, or if there is none.
	HandleRequest(o *engine.SagaRequest) *engine.SagaResponse
	// TakeOn is called on the event loop that has these streams. The answer is valid
	// during the call.
	HandleResponseOn(loop any, a *engine.SagaResponse)
}

// Options make a Net.
type Options struct {
	Env   *saga.Env
	Sagas Sagas
	// LoopOf returns the Loop of what a netloop connection calls its worker.
	LoopOf func(worker any) *Loop
	// Gate tells why a command with these flags must not run here now, "" if it may.
	CheckCommand func(command.Flag) reply.Error
	// User returns the user of a call, nil if this node has none of that name.
	User func(name string) *acl.User
	// Ready tells whether this node has the script of a call. If not, it fetches the script for the next call.
	HasScript func(cmd *command.Info, args [][]byte) bool
	// Called appends to dst what the node of a script's client is to know of the script's calls. nil: nothing.
	EncodeScriptCalls func(dst []byte, calls []saga.ScriptCall) (Topic, []byte)
	// Riders may be nil.
	Piggybacker Piggybacker
	// Fenced tells that the node may not serve its shards just now.
	Fenced func() bool
	// Recovered is told of a panic that one connection has survived.
	OnPanic func(p any)
	// Secret authenticates every connection, with or without TLS.
	Secret auth.Secret
	// Client and Server are the two sides of mutual TLS, nil: streams are plain.
	ClientTLS func(host string) *tls.Config
	ServerTLS *tls.Config
	Logger    *slog.Logger
	// Log gets a link that a peer has opened for its log, and owns it. It must not block. nil: there are none.
	AcceptReplication func(from *topology.Member, c net.Conn)
}

// Net is a node's streams to all its peers.
type Network struct {
	Options
	env      *saga.Env
	sagas    Sagas
	steps    []bool // by command: it can be a step of an order
	driver   eventloop.Driver
	shared   bool // loops of single connections share the streams of all
	refusals refusalLog
	served   atomic.Uint64

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	dialers map[topology.MemberNumber]*peerDialer
	conns   [topology.MaxMembers + 1]atomic.Pointer[[]*outboundConn]

	reachability

	listeners map[Topic]Listener // set before streams are opened
	queries   queryTable
	messages  messageState
}

// New returns a Net without streams.
func New(o Options) *Network {
	n := &Network{
		Options: o, env: o.Env, sagas: o.Sagas,
		steps:   stepCommands(o.Env.Table),
		dialers: map[topology.MemberNumber]*peerDialer{}, listeners: map[Topic]Listener{},
	}
	n.refusals.logger = o.Logger
	n.messages.received, n.messages.fallback = map[topology.MemberNumber]*lanes{}, newLoop(n)
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

// Attach gives the net the driver whose loops its streams belong to, before Update.
func (n *Network) Attach(d eventloop.Driver) {
	n.driver = d
	n.shared = len(d.Workers()) == 0
}

// Stop ends all dialling. Then the driver ends the streams, and Wait waits for the remaining goroutines.
func (n *Network) Stop() { n.cancel() }

// Wait waits for the goroutines that Stop has ended.
func (n *Network) Wait() { n.wg.Wait() }

// Reachable tells whether there is a stream to the node.
func (n *Network) Reachable(to topology.MemberNumber) bool { return n.pickConn(to, 0) != nil }

// Refused returns how many connections and frames were refused.
func (n *Network) Refused() uint64 { return n.refusals.count.Load() }

func (n *Network) reportPanic(p any) { n.OnPanic(p) }

func (n *Network) checkCommand(flags command.Flag) reply.Error { return n.CheckCommand(flags) }

func (n *Network) refuse(remote string, reason error) {
	if errors.Is(reason, errNotMember) {
		return // it is dialled again
	}
	n.refusals.add(remote, reason)
}

// any returns one of the streams to a peer, nil if there is none.
func (n *Network) pickConn(to topology.MemberNumber, spread uint64) *outboundConn {
	list := n.conns[to].Load()
	if list == nil || len(*list) == 0 {
		return nil
	}
	return (*list)[spread%uint64(len(*list))]
}

// opened adds a stream to the list, broken removes one. opened is false if the peer was dropped meanwhile: then ctx
// has ended, under n.mu.
func (n *Network) addConn(ctx context.Context, s *outboundConn) bool {
	n.mu.Lock()
	if ctx.Err() != nil {
		n.mu.Unlock()
		return false
	}
	list := []*outboundConn{s}
	if prev := n.conns[s.to].Load(); prev != nil {
		list = append(list, *prev...)
	}
	n.conns[s.to].Store(&list)
	n.unreachableSince[s.to].Store(nil)
	n.mu.Unlock()
	s.loop.conns[s.to] = s
	if n.messages.onOpen != nil && len(list) == 1 {
		n.messages.onOpen(s.to)
	}
	return true
}

func (n *Network) removeConn(s *outboundConn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var list []*outboundConn
	for _, o := range *n.conns[s.to].Load() {
		if o != s {
			list = append(list, o)
		}
	}
	n.conns[s.to].Store(&list)
	if len(list) == 0 {
		n.markUnreachable(s.to, 0)
	}
	n.queries.failAll(s)
}

// Update dials peers that are new in the directory or have a new process, and drops those that have left or are
// down. It must be called after each change of the directory.
func (n *Network) Update(d *topology.Topology) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for number, prev := range n.dialers {
		switch m := d.Member(number); {
		case m == nil: // it has handed everything over, and answers what was asked before
			prev.drain()
			delete(n.dialers, number)
		case m.State == topology.Down || m.Incarnation != prev.member.Incarnation:
			prev.stop()
			delete(n.dialers, number)
		}
	}
	if n.ctx.Err() != nil {
		return
	}
	for i := range d.Members {
		m := &d.Members[i]
		if m.Number != d.Self && m.State != topology.Down && n.dialers[m.Number] == nil {
			n.unreachableSince[m.Number].Store(new(time.Now())) // the time for which it was down does not count
			n.dialers[m.Number] = n.dial(*m)
		}
	}
}

// Suspect says whether a peer is suspected to be down. If so, its streams are closed, which ends all requests to it,
// and dialled again.
func (n *Network) Suspect(number topology.MemberNumber, suspected bool) {
	n.suspected[number].Store(suspected)
	if suspected {
		n.abortConns(number)
	}
}

// sever ends the streams to a peer. What has not reached it must not do so later, when clients have written something newer.
func (n *Network) abortConns(number topology.MemberNumber) {
	if list := n.conns[number].Load(); list != nil {
		for _, s := range *list {
			s.conn.Post(func() { eventloop.Abort(s.conn) })
		}
	}
}

// dialled is a peer that this node keeps streams to.
type peerDialer struct {
	member topology.Member
	cancel context.CancelFunc
	net    *Network
}

func (d *peerDialer) stop() {
	d.cancel()
	d.net.abortConns(d.member.Number)
}

// retire is stop for a peer that has left the cluster: its streams end when no request is in flight.
func (d *peerDialer) drain() {
	d.cancel()
	if list := d.net.conns[d.member.Number].Load(); list != nil {
		for _, s := range *list {
			s.conn.Post(s.drain)
		}
	}
}

// Waiting times between two attempts to dial. A stream that has ended within shortLife counts as a failed attempt.
const (
	minRedialDelay    = 20 * time.Millisecond
	maxRedialDelay    = time.Second
	minStableLifetime = time.Second
)

func (n *Network) dial(m topology.Member) *peerDialer {
	ctx, cancel := context.WithCancel(n.ctx)
	d := &peerDialer{m, cancel, n}
	workers := n.driver.Workers()
	if len(workers) == 0 {
		workers = []any{nil}
	}
	for _, w := range workers {
		n.wg.Go(func() { n.maintainConn(ctx, &d.member, w) })
	}
	return d
}

// keep keeps one stream to a peer until ctx ends.
func (n *Network) maintainConn(ctx context.Context, m *topology.Member, worker any) {
	wait := minRedialDelay
	for ctx.Err() == nil {
		done, err := n.openConn(ctx, m, worker)
		if err == nil {
			since := time.Now()
			select {
			case <-done:
			case <-ctx.Done():
				return
			}
			if time.Since(since) >= minStableLifetime {
				wait = minRedialDelay
			}
		} else {
			n.Logger.Debug("no stream to a peer yet", "peer", m.Name, "error", err)
		}
		sleep(ctx, wait)
		wait = min(2*wait, maxRedialDelay)
	}
}

// pause waits, until ctx ends at the longest.
func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// open opens a stream and returns what is closed at its end.
func (n *Network) openConn(ctx context.Context, m *topology.Member, worker any) (done chan struct{}, err error) {
	c, err := dialAndHandshake(ctx, n, m, kindHello)
	if err != nil {
		return nil, err
	}
	done = make(chan struct{})
	err = n.driver.Adopt(c, worker, func(c *eventloop.Conn, worker any) eventloop.Session {
		s := &outboundConn{net: n, loop: n.LoopOf(worker), to: m.Number, conn: c, since: time.Now().UnixMilli()}
		if c.Framed = true; !n.addConn(ctx, s) {
			return nil
		}
		eventloop.EnableProbes(c)
		s.watchReachability()
		return closeNotifier{s, done}
	})
	return done, err
}

// greeted returns a connection to a member that has welcomed this node.
func dialAndHandshake(ctx context.Context, n *Network, m *topology.Member, k frameKind) (net.Conn, error) {
	dialer := net.Dialer{Timeout: handshakeTimeout}
	c, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(m.Host, strconv.Itoa(m.PeerPort)))
	if err != nil {
		return nil, err
	}
	if n.ClientTLS != nil {
		c = eventloop.TLSClient(c, n.ClientTLS(m.Host))
	}
	handshake, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := n.Secret.Connect(handshake, c, auth.Peer, recipientName(m)); err != nil {
		return nil, err
	}
	d := n.env.Topology.Load()
	me := d.LocalMember()
	if me == nil {
		c.Close()
		return nil, errFrame
	}
	h := hello{d.ClusterID, me.ID, d.Self, me.Incarnation, m.Number, minProtocolVersion, m.Incarnation}
	stop := context.AfterFunc(ctx, func() { c.Close() })
	err = sendHello(c, k, &h)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// closing is a stream that tells of its end.
type closeNotifier struct {
	*outboundConn
	done chan struct{}
}

// Closed implements netloop.Session.
func (c closeNotifier) Closed() {
	c.outboundConn.Closed()
	close(c.done)
}
