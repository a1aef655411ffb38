package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/txn"
)

// Sagas is the interface to this node's saga coordinators and its dispatcher.
type Sagas interface {
	// HandleRequest executes a saga request without retaining it. It returns nil if there is no response, or if the
	// response will be sent later.
	HandleRequest(req *engine.SagaRequest) *engine.SagaResponse
	// FinishRequest must follow HandleRequest, once the response has been encoded and before it is sent.
	FinishRequest(req *engine.SagaRequest)
	// HandleResponseOn delivers a saga response. It is called on the event loop that received it, and the response is
	// only valid during the call.
	HandleResponseOn(loop any, resp *engine.SagaResponse)
	// HandleMessage processes a message of the commit protocol without retaining it. If it returns true, it has
	// replaced the message with a response. now is in Unix milliseconds.
	HandleMessage(m *txn.Message, now int64) (sendBack bool)
	// HasHandoffs reports whether any blocked calls have been woken, and RunHandoffs runs them.
	HasHandoffs() bool
	RunHandoffs()
}

// Options configures a Network.
type Options struct {
	// Dialer is the network on which connections to peers are dialed.
	Dialer network.Network
	Table  *command.Table
	Shards *shardtable.Table
	Log    *changelog.Log // may be nil
	Clock  *clock.Clock
	// MaxInlineElements limits the work of a command that runs on an event loop; see saga.ChunkLimits.
	MaxInlineElements int
	Sagas             Sagas
	// ShardCommands are the commands that run on shards, in addition to the built-in ones.
	ShardCommands []engine.Command
	// LoopOf returns the Loop that belongs to an event loop's worker.
	LoopOf func(worker any) *Loop
	// Evict evicts keys if this node is over maxmemory, and reports whether it is still over the limit with nothing
	// left to evict. locked is the only shard whose mailbox lock the caller holds, or nil.
	Evict func(locked *shard.Handle) (outOfMemory bool)
	// CheckCommand returns an error reply if a command with the given flags must not run on this node for any other
	// reason, and "" otherwise.
	CheckCommand func(command.Flag) reply.Error
	// User returns the ACL user with the given name, or nil if there is none.
	User func(name string) *acl.User
	// Fenced reports whether the node has lost its lease and must not serve its shards.
	Fenced func() bool
	// OnPanic is called with the value of a panic that was recovered while serving a connection.
	OnPanic func(p any)
	// Secret authenticates every connection, with or without TLS.
	Secret nodeauth.Secret
	// ClientTLS and ServerTLS configure the two sides of mutual TLS. If they are nil, connections are not encrypted.
	ClientTLS func(host string) *tls.Config
	ServerTLS *tls.Config
	Logger    *slog.Logger
	// AcceptReplication takes ownership of a replication link that a peer has opened. It must not block. If it is nil,
	// such links are refused.
	AcceptReplication func(from *topology.Member, c net.Conn)
}

// Hooks holds the callbacks into components that use the Network themselves, and that are therefore created after it.
type Hooks struct {
	// HasScript reports whether this node has the script that a call needs. If not, it fetches the script for later
	// calls.
	HasScript func(cmd *command.Info, args [][]byte) bool
	// EncodeScriptCalls appends to dst a message that tells the client's node which commands a script called.
	EncodeScriptCalls func(dst []byte, calls []saga.ScriptCall) (Topic, []byte)
	// Piggybacker may be nil.
	Piggybacker Piggybacker
}

// Network manages a node's connections to all its peers.
type Network struct {
	Options
	hooks    Hooks
	sagas    Sagas
	steps    []bool // indexed by command ID: whether the command may be a saga step
	driver   eventloop.Driver
	shared   bool // all loops share all connections (portable driver)
	refusals refusalLogger
	served   atomic.Uint64

	retainedCalls atomic.Int64
	responseBytes atomic.Int64 // see hugeResponse

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	dialers map[topology.MemberNumber]*peerDialer
	conns   [topology.MaxMembers + 1]atomic.Pointer[[]*outboundConn]

	reachability
	rejections [topology.MaxMembers + 1]atomic.Pointer[rejection]

	listeners map[Topic]Listener      // set before any connections are opened
	ungated   [math.MaxUint8 + 1]bool // by topic; see ListenUngated
	inbound   sync.Map                // from hello.conn to *inboundConn, until a fence may succeed
	queries   queryTable
	messages  messageState
}

// New returns a Network with no connections.
func New(o Options) *Network {
	n := &Network{
		Options: o, sagas: o.Sagas,
		steps:   stepCommands(o.Table, o.ShardCommands),
		dialers: map[topology.MemberNumber]*peerDialer{}, listeners: map[Topic]Listener{},
	}
	n.Listen(topicFence, n.handleFence)
	n.refusals.logger = o.Logger
	n.messages.routes = map[topology.MemberNumber]messageRoute{}
	n.messages.received = map[topology.MemberNumber]*messageSequence{}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

// Start lets the loops of d serve connections. It must be called before Update and Serve.
func (n *Network) Start(d eventloop.Driver, hooks Hooks) {
	n.driver, n.hooks = d, hooks
	n.shared = len(d.Workers()) == 0
	n.wg.Go(n.watchReachability)
}

// Stop stops dialing and accepting. The caller must then close the driver, which closes the connections, and call Wait.
func (n *Network) Stop() { n.cancel() }

// Wait waits for the Network's goroutines to exit after Stop.
func (n *Network) Wait() { n.wg.Wait() }

// Reachable reports whether there is an open connection to the given node.
func (n *Network) Reachable(to topology.MemberNumber) bool { return n.pickConn(to, 0) != nil }

// FullyConnected reports whether every event loop has an open connection to the given node. A loop without one holds
// the commands for that node.
func (n *Network) FullyConnected(to topology.MemberNumber) bool {
	list := n.conns[to].Load()
	return list != nil && len(*list) >= max(1, len(n.driver.Workers()))
}

// Refused returns the number of connections and frames that have been refused.
func (n *Network) Refused() uint64 { return n.refusals.count.Load() }

func (n *Network) reportPanic(p any) { n.OnPanic(p) }

// recordRefusal counts and logs a refused connection or frame. It does not close the connection.
func (n *Network) recordRefusal(remote string, reason error) {
	if errors.Is(reason, errNotMember) {
		return // expected during startup; the peer redials
	}
	n.refusals.add(remote, reason)
}

// pickConn returns one of the connections to a peer, selected by spread, or nil if there is none.
func (n *Network) pickConn(to topology.MemberNumber, spread uint64) *outboundConn {
	list := n.conns[to].Load()
	if list == nil || len(*list) == 0 {
		return nil
	}
	return (*list)[spread%uint64(len(*list))]
}

// addConn registers a new connection. It returns false if Update has dropped the peer in the meantime. Update signals
// that by cancelling ctx while holding n.mu.
func (n *Network) addConn(ctx context.Context, c *outboundConn) bool {
	n.mu.Lock()
	if ctx.Err() != nil {
		n.mu.Unlock()
		return false
	}
	list := []*outboundConn{c}
	if prev := n.conns[c.to].Load(); prev != nil {
		list = append(list, *prev...)
	}
	n.conns[c.to].Store(&list)
	n.unreachableSince[c.to].Store(nil)
	n.mu.Unlock()
	c.loop.conns[c.to] = c
	if n.messages.onOpen != nil && len(list) == 1 {
		n.messages.onOpen(c.to)
	}
	return true
}

func (n *Network) removeConn(c *outboundConn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var list []*outboundConn
	for _, other := range *n.conns[c.to].Load() {
		if other != c {
			list = append(list, other)
		}
	}
	n.conns[c.to].Store(&list)
	if len(list) == 0 {
		n.markUnreachable(c.to, 0)
	}
	n.queries.failAll(c)
}

// Update dials the peers that are new or have a new incarnation, and disconnects from those that have left or are down.
// It must be called after every topology change.
func (n *Network) Update(topo *topology.Topology) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for number, dialer := range n.dialers {
		switch m := topo.Member(number); {
		case m == nil: // The peer has left cleanly and still replies to in-flight requests.
			dialer.drain()
			delete(n.dialers, number)
		case m.State == topology.Down || m.Incarnation != dialer.member.Incarnation:
			dialer.stop()
			delete(n.dialers, number)
		}
	}
	if n.ctx.Err() != nil {
		return
	}
	for i := range topo.Members {
		m := &topo.Members[i]
		if m.Number != topo.Self && m.State != topology.Down && n.dialers[m.Number] == nil {
			n.unreachableSince[m.Number].Store(new(time.Now())) // do not count the time that the peer was down
			n.dialers[m.Number] = n.dial(*m)
		}
	}
}

// Suspect records whether a peer is suspected to be down. Suspecting a peer aborts its connections, which fails all
// requests to it. The connections are then redialed.
func (n *Network) Suspect(number topology.MemberNumber, suspected bool) {
	n.suspected[number].Store(suspected)
	if suspected {
		n.abortConns(number)
	}
}

// abortConns resets all connections to a peer. Undelivered requests must be discarded, because they could otherwise
// arrive after clients have written newer values.
func (n *Network) abortConns(number topology.MemberNumber) {
	if list := n.conns[number].Load(); list != nil {
		for _, c := range *list {
			c.conn.Post(func() { eventloop.Abort(c.conn) })
		}
	}
}

// peerDialer controls the goroutines that keep connections open to one peer.
type peerDialer struct {
	member topology.Member
	cancel context.CancelFunc
	net    *Network
}

func (d *peerDialer) stop() {
	d.cancel()
	d.net.abortConns(d.member.Number)
}

// drain stops dialing a peer that has left the cluster. Its connections close once no requests are in flight.
func (d *peerDialer) drain() {
	d.cancel()
	if list := d.net.conns[d.member.Number].Load(); list != nil {
		for _, c := range *list {
			c.conn.Post(c.drain)
		}
	}
}

// Bounds of the backoff between dial attempts. A connection that closes within minStableLifetime counts as a failed
// attempt.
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

// maintainConn keeps one connection to a peer open, redialing as needed, until ctx is done.
func (n *Network) maintainConn(ctx context.Context, m *topology.Member, worker any) {
	wait := minRedialDelay
	for ctx.Err() == nil {
		done, err := n.openConn(ctx, m, worker)
		if err == nil {
			connectedAt := time.Now()
			select {
			case <-done:
			case <-ctx.Done():
				return
			}
			if time.Since(connectedAt) >= minStableLifetime {
				wait = minRedialDelay
			}
		} else {
			n.Logger.Debug("cannot connect to peer yet", "peer", m.Name, "error", err)
		}
		sleep(ctx, wait)
		wait = min(2*wait, maxRedialDelay)
	}
}

// sleep waits for d, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// openConn opens a connection and returns a channel that is closed when the connection closes.
func (n *Network) openConn(ctx context.Context, m *topology.Member, worker any) (done chan struct{}, err error) {
	fence := &Fence{net: n, to: m.Number, incarnation: m.Incarnation, conn: rand.Uint64()}
	c, err := dialAndHandshake(ctx, n, m, kindHello, fence.conn)
	if err != nil {
		return nil, err
	}
	done = make(chan struct{})
	err = n.driver.Adopt(c, worker, func(c *eventloop.Conn, worker any) eventloop.Session {
		outbound := &outboundConn{
			net: n, loop: n.LoopOf(worker), to: m.Number, conn: c, since: n.Clock.UnixMilli(), fence: fence,
		}
		c.Framed = true
		if !n.addConn(ctx, outbound) {
			return nil
		}
		eventloop.EnableProbes(c)
		return closeNotifier{outbound, done}
	})
	return done, err
}

// dialAndHandshake dials a member, authenticates, and exchanges the hello and the welcome. id is for hello.conn.
func dialAndHandshake(ctx context.Context, n *Network, m *topology.Member, k frameKind, id uint64) (net.Conn, error) {
	c, err := n.dialAuthenticated(ctx, m, n.Secret, nodeauth.Peer)
	n.recordHandshake(m, err)
	if err != nil {
		return nil, err
	}
	topo := n.Shards.Topology.Load()
	me := topo.LocalMember()
	if me == nil {
		c.Close()
		return nil, errFrame
	}
	h := hello{topo.ClusterID, me.ID, topo.Self, me.Incarnation, m.Number, minProtocolVersion, m.Incarnation, id}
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

// closeNotifier wraps an outboundConn and closes done when the connection closes.
type closeNotifier struct {
	*outboundConn
	done chan struct{}
}

// Closed implements eventloop.Session.
func (c closeNotifier) Closed() {
	c.outboundConn.Closed()
	close(c.done)
}
