package session

import (
	"crypto/rand"
	"encoding/hex"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/router"
	"github.com/troupedb/troupe/gateway/session/auth"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Sagas runs calls as message-driven sagas, and manages the waiters and watches that they leave on shards.
type Sagas interface {
	router.Sagas
	// RegisterWaiter registers the waiter of a blocked call so that shards on other nodes can wake it.
	RegisterWaiter(w *engine.Waiter)
	// Unwatch removes watches from their shards.
	Unwatch(watches []saga.Watch)
}

// Options holds the dependencies and the configuration of a Server.
type Options struct {
	Env        *saga.Env
	Sagas      Sagas
	PeerNet    *peer.Network // nil if the node never has peers
	Admission  *admission.Controller
	Lease      *admission.Lease
	Loading    *admission.Loading
	Membership *control.Membership
	Clients    *Clients
	Stats      *stats.Counters
	Hub        Hub     // nil if pub/sub is unavailable
	Tracker    Tracker // nil if client-side caching is unavailable
	// DescribeClient returns a client's CLIENT LIST line, for the ACL log.
	DescribeClient func(*Session) string
	// OnFailedLogin is described in auth.LoginLimiter, as OnFailure.
	OnFailedLogin func(remote, user string)
	Ports         PortOptions
}

// Server holds what the sessions of a node share. NewServer sets its dependencies, and they never change.
// Components that only commands need are not here; their handlers receive them from package commands.
type Server struct {
	// These dependencies are described in Options.
	Sagas      Sagas
	PeerNet    *peer.Network
	Admission  *admission.Controller
	Lease      *admission.Lease
	Loading    *admission.Loading
	Membership *control.Membership
	Clients    *Clients
	Stats      *stats.Counters

	// Command handlers use these parts of the node.
	Table         *command.Table
	Clock         *clock.Clock
	Topology      *topology.Store
	Shards        *shardtable.Table
	Log           *changelog.Log // may be nil
	Scripts       *script.Engine
	ScriptTracker *saga.ScriptTracker

	Metrics *stats.CommandMetrics
	Samples *stats.Sampler
	Denials *auth.DenialLog // the entries of ACL LOG
	Ports   Ports
	// RedirectAddress returns the "host:port" of a member for a MOVED reply to s. It is set along with the commands.
	RedirectAddress func(s *Session, m *topology.Member) string

	earlyFailovers earlyFailovers
	Started        time.Time // by the node's clock
	// RunID identifies this run of the node. It consists of 40 random hexadecimal digits.
	RunID string

	env            *saga.Env
	hub            Hub
	tracker        Tracker
	describeClient func(*Session) string
	commands       []Command // indexed by command ID; the zero value for non-local commands
	logins         auth.LoginLimiter
	pause          pauseState
	routing        router.Shared
	reapingPaused  atomic.Bool // disables ReapIdle; set by DEBUG PAUSE-CRON
}

// Hub is the subset of the pub/sub hub that sessions use.
type Hub interface {
	// RemoveSession removes all subscriptions of a session that has been closed or reset.
	RemoveSession(s *Session)
	// WriteMessages writes the messages that are queued for a session to its output.
	WriteMessages(s *Session)
	// FeedMonitors sends a command to the MONITOR clients. by is the session that sent it, or nil if a script called
	// it.
	FeedMonitors(by *Session, db int, args [][]byte)
	// SubscriptionsAllowed reports whether a session's user is permitted all of its current subscriptions.
	SubscriptionsAllowed(s *Session) bool
}

// NewServer returns a server that knows only this package's Commands; see Register. It must be called before peer
// connections are opened.
func NewServer(o Options) *Server {
	env, metrics := o.Env, stats.NewCommandMetrics(o.Env.Table, o.Env.Clock)
	srv := &Server{
		env: env, Sagas: o.Sagas, PeerNet: o.PeerNet, Admission: o.Admission, Lease: o.Lease, Loading: o.Loading,
		Membership: o.Membership, Clients: o.Clients, Stats: o.Stats,
		Table: env.Table, Clock: env.Clock, Topology: env.Topology, Shards: env.Shards, Log: env.Log,
		Scripts: env.Scripts, ScriptTracker: env.ScriptTracker,
		Metrics: metrics, Samples: stats.NewSampler(o.Stats, metrics, env.Shards, env.Clock),
		Denials: &auth.DenialLog{}, Started: env.Clock.Now(), RunID: newRunID(),
		hub: o.Hub, tracker: o.Tracker, describeClient: o.DescribeClient,
		commands: make([]Command, env.Table.Len()), logins: auth.LoginLimiter{OnFailure: o.OnFailedLogin},
	}
	srv.routing = router.Shared{
		Env: env, Sagas: o.Sagas, Peers: o.PeerNet, Lease: o.Lease, Loading: o.Loading, Membership: o.Membership,
		Admission: o.Admission, Tracker: o.Tracker, Stats: o.Stats, Sessionless: &Session{Server: srv},
	}
	srv.Ports.init(srv, o.Ports)
	srv.Register(Commands)
	env.OnScriptCalls = func(calls []saga.ScriptCall) {
		srv.countScriptCalls(calls)
		srv.monitorScriptCalls(calls)
	}
	env.OnDenied = deniedInScript
	env.ReportBusy = func() { <-srv.reportBusy() }
	if o.PeerNet != nil {
		o.PeerNet.Listen(topicScriptCalls, srv.scriptCallsListener())
		o.PeerNet.ListenForCommands(srv.serveQuery)
	}
	return srv
}

// RegisterPrograms binds multi-shard commands to their programs. It must be called before any client connects.
func (srv *Server) RegisterPrograms(commands []saga.Command) { srv.env.Register(commands) }

// AllowDebugInScripts sets whether scripts may call DEBUG.
func (srv *Server) AllowDebugInScripts(allow bool) { srv.env.ScriptsDebug.Store(allow) }

// SagaCounters returns the statistics of this node's transactions.
func (srv *Server) SagaCounters() *saga.Counters { return &srv.env.Counters }

// newRunID returns 20 random bytes as hexadecimal digits.
func newRunID() string {
	var id [20]byte
	_, _ = rand.Read(id[:]) // never returns an error; it terminates the process instead
	return hex.EncodeToString(id[:])
}

// RenewLease renews the node's lease until the given time, as measured by Clock.Elapsed. If the lease had expired,
// blocked clients are queued again, because other nodes may have dropped their waiters.
func (srv *Server) RenewLease(until time.Duration) {
	lapsed := srv.Lease.Fenced()
	srv.Lease.Renew(until)
	if lapsed && srv.Stats.Blocked.Load() > 0 {
		requeueBlocked(srv.Clients.blocked(), func(b *blockedCommand) *waitQueue { return &b.queues[0] })
	}
}

// FinishLoading ends the loading state. It calls open, which installs the node's shards and settings, while no session
// is running. Existing connections stay open but get new client IDs, because an ID includes the node's number, which is
// only known now.
func (srv *Server) FinishLoading(open func() error) error {
	return srv.Loading.Finish(func() error {
		if err := open(); err != nil {
			return err
		}
		srv.Clients.renumber(func(s *Session) {
			s.ID = srv.newUniqueID()
			s.revalidateLogin(srv.Admission.Limits().Users)
		})
		return nil
	})
}
