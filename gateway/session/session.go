package session

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/router"
	"github.com/troupedb/troupe/gateway/router/replies"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

// Session represents one client connection. It reads commands from the client, runs or routes them in order, and
// replies to each. Unless stated otherwise, its methods must be called on the connection's event loop.
type Session struct {
	ID     uint64
	Server *Server
	Port   *Port // the port that the client connected to
	Conn   *eventloop.Conn
	ConnSettings
	Replies replies.Queue

	w       *worker
	stats   *stats.Loop // that of w, unless the session is unmetered
	input   input
	router  router.Router
	current commandState
	tx      transaction
	blocked *blockedCommand // the command that the client is blocked in, or nil
	last    *command.Info   // the running command, or else the previous one
	timing  *stats.Timing   // timing of the command that the client is waiting for, or nil
	// slotMap is the topology that the client is assumed to know, or nil if the client is never redirected.
	slotMap   *topology.Topology
	unmetered bool    // see Port.OpenerAs
	traffic   Traffic // BytesOut is counted by Replies instead
	// overSoftLimitSince is when the output exceeded its soft limit, in Unix milliseconds, or 0 if it is within it.
	overSoftLimitSince int64

	// Other goroutines also use these fields.
	poster        eventloop.Poster
	invalidations invalidationQueue
	shared        sharedState
}

// commandState holds what a session remembers about its running command.
type commandState struct {
	outOfMemory    bool        // the node was out of memory when the command started
	scriptOOM      reply.Error // the error for script commands that add data, or "" if they are allowed
	peerDiskFull   bool        // the command or transaction may write on another node whose disk is full
	scriptsFetched bool        // peers have already been queried for the command's scripts
	pendingMonitor [][]byte    // the EXEC to send to MONITOR clients once it has finished
	unblock        unblockRequest
}

// ConnSettings holds the per-connection state that a client controls. RESET restores the defaults.
type ConnSettings struct {
	DB       int
	Name     string    // set by CLIENT SETNAME
	User     *acl.User // the default user until the client authenticates
	Authed   bool
	NoEvict  bool // exempt from maxmemory-clients eviction
	NoTouch  bool // commands do not update the access times of keys
	ReadOnly bool // READONLY is on, so replicas may serve reads
	Caching  bool // CLIENT CACHING applies to the next command
	// Tracking holds the CLIENT TRACKING options, or is nil if tracking is off. The value is replaced, never modified.
	Tracking *Tracking
	// Subs is the total number of subscribed channels, patterns and shard channels. SubKinds holds the number of each
	// kind.
	Subs     int
	SubKinds [3]int
	SubBytes int      // total length of the subscribed names
	Monitors bool     // the client is in MONITOR mode
	Debugger Debugger // nil unless SCRIPT DEBUG is on
	Link     *Link    // nil for ordinary clients; replaced, never modified
}

// sharedState is the part of a session that other goroutines may access.
type sharedState struct {
	killed   atomic.Bool
	buffered atomic.Int64 // its share of the node's client memory; see setMemoryUsage

	mu      sync.Mutex
	info    ClientInfo
	blocked *blockedCommand
}

// ClientInfo is a snapshot of a session at the end of its last iteration, used by CLIENT LIST and similar commands.
type ClientInfo struct {
	ConnSettings
	Library        [2]string // name and version; not cleared by RESET
	Command        string
	Since          time.Time // when the connection was opened
	Queued         int       // commands queued since MULTI, or -1 outside a transaction
	QueuedBytes    int
	QueuedArgs     int
	Blocked        bool
	Proto          uint8
	Unread, Unsent int // bytes of buffered input and output
	// ArgBytes is the total size of the complete large arguments of an unfinished command. LargeArgSize is the size of
	// the argument that is being read, and LargeArgReceived is how much of it has arrived.
	ArgBytes, LargeArgSize, LargeArgReceived int
	Watches, WatchBytes                      int   // the number of watched keys, and the total length of their names
	LastActive                               int64 // time of the last input, in Unix milliseconds
	Traffic                                  Traffic
	// authStart is when the client connected or was logged out by RESET, in Unix milliseconds.
	authStart int64
}

// Traffic holds a client's totals since it connected.
type Traffic struct {
	BytesIn, BytesOut uint64
	Commands          uint64
	// Reads is the number of times that the session has received input. Pipelines counts those in which the input held
	// a complete command.
	Reads, Pipelines uint64
}

func newSession(p *Port, c *eventloop.Conn, w *worker) *Session {
	s := &Session{ID: p.server.newUniqueID(), Server: p.server, Port: p, Conn: c, w: w, stats: w.stats}
	s.Replies.Init(c, &w.pools, w.stats)
	s.poster.Init(c, s.Server.Stats)
	s.router.Init(router.Options{
		Loop: w.routing, Conn: c, Poster: &s.poster, Replies: &s.Replies, Client: (*routerClient)(s),
		ClusterMode: p.ClusterMode,
	})
	s.tx.s = s
	s.input.lastActive, s.shared.info.Since = w.routing.Now(), p.server.Clock.Now()
	s.resetSettings()
	return s
}

// resetSettings restores the settings of a new connection.
func (s *Session) resetSettings() {
	users := s.Server.Admission.Limits().Users
	s.ConnSettings = ConnSettings{User: users.Default, Authed: users.NoAuthRequired() && !s.Server.Loading.Active()}
	s.Conn.W.Proto = reply.RESP2
	s.shared.mu.Lock()
	if s.shared.info.Authed || s.shared.info.authStart == 0 { // RESET must not extend the time to authenticate
		s.shared.info.authStart = s.w.routing.Now()
	}
	s.shared.mu.Unlock()
	s.UpdateInfo(0)
}

// Reset implements RESET.
func (s *Session) Reset() {
	s.tx.queue = nil
	s.tx.unwatch()
	s.detach()
	s.Replies.Mode = replies.On
	s.resetSettings()
	s.Refresh()
}

// Refresh applies any changes to the node's settings or to the session's authentication. It closes the connection if
// the client's user is no longer valid; see refreshUser.
func (s *Session) Refresh() {
	l := s.Server.Admission.Limits()
	if l != s.input.settings && !s.poster.Closed() {
		s.refreshUser(l.Users)
	}
	s.input.refresh(l, s.Link, s.Authed || l.Users.NoAuthRequired() && !s.Server.Loading.Active())
}

// Info returns a snapshot of the session. It may be called from any goroutine.
func (s *Session) Info() ClientInfo {
	s.shared.mu.Lock()
	defer s.shared.mu.Unlock()
	info := s.shared.info
	info.Unsent, info.LargeArgReceived = int(s.Conn.Unsent()), min(int(s.Conn.TargetFilled()), info.LargeArgSize)
	return info
}

// SetLibrary sets the version of the client's library if isVersion is true, and its name otherwise.
func (s *Session) SetLibrary(isVersion bool, value string) {
	s.shared.mu.Lock()
	defer s.shared.mu.Unlock()
	if isVersion {
		s.shared.info.Library[1] = value
	} else {
		s.shared.info.Library[0] = value
	}
}

// UpdateInfo updates the snapshot that Info returns. It reports at least minUnread bytes of unread input, which lets a
// command that replies in a later iteration account for its own input.
func (s *Session) UpdateInfo(minUnread int) {
	queued, queuedBytes, queuedArgs := -1, 0, 0
	if q := s.tx.queue; q != nil {
		queued, queuedBytes, queuedArgs = len(q.commands), q.args.Size(), q.args.Len()
	}
	name := "NULL"
	if s.last != nil {
		name = s.last.FullName
	}
	shared := &s.shared
	shared.mu.Lock()
	info := &shared.info // updated in place, because a copy would cost about 20 ns per iteration
	info.ConnSettings, info.Command, info.Queued, info.QueuedBytes = s.ConnSettings, name, queued, queuedBytes
	info.Blocked, info.Proto, info.LastActive = s.blocked != nil || s.input.held, s.Conn.W.Proto, s.input.lastActive
	info.Unread = max(s.Conn.Unread(), s.input.size, minUnread)
	info.ArgBytes, info.LargeArgSize, info.Watches = s.input.largeArgBytes, s.input.largeArg.Size(), len(s.tx.watches)
	info.QueuedArgs, info.Traffic = queuedArgs, s.traffic
	info.Traffic.BytesOut = s.Replies.OutputBytes
	if s.blocked != nil {
		info.Traffic.Commands-- // A command counts only once it has finished.
	}
	info.WatchBytes = 0
	if info.Watches > 0 {
		info.WatchBytes = s.tx.watchBytes
	}
	shared.blocked = s.blocked
	shared.mu.Unlock()
}

// LoopNumber returns the number of the session's event loop, counted from 0. It may be called from any goroutine.
func (s *Session) LoopNumber() int { return s.w.stats.Number }

// countInput counts n bytes of input, for the client and for the node. A negative n corrects an earlier count.
func (s *Session) countInput(n int) {
	s.traffic.BytesIn += uint64(n)
	s.stats.NetIn += uint64(n)
}

// InputBytes returns the number of input bytes that the session received in this iteration.
func (s *Session) InputBytes() int { return s.input.size }

// Closed implements eventloop.Session.
func (s *Session) Closed() {
	s.poster.Close()
	s.input.releaseLargeArgs()
	s.input.clearHeld(s)
	s.router.Close()
	s.poster.RunGuarded(func() {
		if s.blocked != nil {
			s.blocked.cancel()
		}
		s.tx.unwatch()
		s.detach()
	})
	if s.Link != nil && s.Link.Closed != nil {
		s.Link.Closed()
	}
	s.Server.Clients.remove(s)
	s.w.stats.Thread.Clients.Add(-1)
}

// RemoteAddr returns the client's address as "ip:port". It may be called from any goroutine.
func (s *Session) RemoteAddr() string { return s.Conn.Remote }

// Disconnected reports whether the session's connection has closed. It may be called from any goroutine.
func (s *Session) Disconnected() bool { return s.poster.Closed() }

// isLocal reports whether a client is connected from this machine.
func isLocal(c *eventloop.Conn) bool {
	a, err := netip.ParseAddrPort(c.Remote)
	return c.IsUnix() || err == nil && a.Addr().Unmap().IsLoopback()
}

// Kill closes the session's connection from another session or goroutine. The session immediately disappears from
// Server.Clients, and no more of its input is processed.
func (s *Session) Kill() {
	s.shared.killed.Store(true)
	s.Server.Clients.remove(s)
	s.Conn.Post(s.Conn.Close)
}
