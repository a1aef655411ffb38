package session

import (
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

// Session is one client. It reads commands from the client's input, runs or routes them in their
// order, and answers each. Unless said otherwise, methods are called on the connection's loop.
type Session struct {
	ID     uint64
	Server *Server
	Port   *Port // that the client has connected to
	Conn   *eventloop.Conn
	ConnSettings
	Replies Replies

	w        *worker
	input    input
	router   router
	inflight inflight
	tx       transaction
	blocked  *blockedCommand // the blocking command that the client waits in, nil: none
	last     *command.Info
	poster   loopPoster
	shared   sharedState
}

// ConnSettings are what a client has set for its connection. RESET resets them.
type ConnSettings struct {
	DB       int
	Name     string    // as CLIENT SETNAME has it
	User     *acl.User // the default one until it logs in
	Authed   bool
	NoEvict  bool // kept for CLIENT LIST
	NoTouch  bool // its commands leave the access clocks of keys as they are
	ReadOnly bool // it has said READONLY: copies may answer its reads
	Caching  bool // CLIENT CACHING was said for the next command
	// Tracking is what CLIENT TRACKING was told, nil: it is off. It is replaced, not changed.
	Tracking *Tracking
	// Subs is how many channels, patterns and shard channels are subscribed to, SubKinds how
	// many of each.
	Subs     int
	SubKinds [3]int
	SubBytes int              // the total length of their names
	Monitors bool             // it sees the commands of all clients
	Debugger Debugger         // nil: its scripts are not debugged
	Link     *ReplicationLink // nil: it has nothing to do with replication. It is replaced, not changed.
}

// public is what other goroutines may read of a session.
type sharedState struct {
	killed   atomic.Bool
	buffered atomic.Int64 // its part of the node's client memory, see countClient

	mu      sync.Mutex
	info    ClientInfo
	blocked *blockedCommand
}

// ClientInfo describes a session as of the end of its last turn, for CLIENT LIST and its kin.
type ClientInfo struct {
	ConnSettings
	Library        [2]string // name and version, which RESET does not change
	Command        string
	Since          time.Time // when the connection was opened
	Queued         int       // commands between MULTI and EXEC, -1: none
	QueuedBytes    int
	QueuedArgs     int
	Blocked        bool
	Proto          uint8
	Unread, Unsent int
	// Words is the bytes of the large words of an unfinished command that are whole. Word is those of the one that is being
	// read, and Arrived how many of these have come.
	ArgBytes, LargeArgSize, LargeArgReceived int
	Watches, WatchBytes                      int   // the number of watched keys, and the total length of their names
	LastActive                               int64 // when its last input came, Unix milliseconds
	authStart                                int64 // when it connected, or lost its authentication by RESET, Unix milliseconds
}

func newSession(p *Port, c *eventloop.Conn, w *worker) *Session {
	s := &Session{ID: p.server.newClientID(), Server: p.server, Port: p, Conn: c, w: w}
	s.Replies.conn, s.Replies.w, s.Replies.pools = c, w, &w.pools
	s.poster.conn, s.poster.server = c, s.Server
	s.router.s, s.inflight.s, s.tx.s = s, s, s
	s.input.lastActive, s.shared.info.Since = w.clock(), time.Now()
	s.resetSettings()
	return s
}

// restore sets the settings of a new connection.
func (s *Session) resetSettings() {
	users := s.Server.Limits.Load().Users
	s.ConnSettings = ConnSettings{User: users.Default, Authed: users.NoAuthRequired() && s.Server.Loading() == ""}
	s.Conn.W.Proto = reply.RESP2
	s.shared.mu.Lock()
	if s.shared.info.Authed || s.shared.info.authStart == 0 { // RESET must not extend the time to authenticate
		s.shared.info.authStart = s.w.clock()
	}
	s.shared.mu.Unlock()
	s.UpdateInfo(0)
}

// Reset implements RESET.
func (s *Session) Reset() {
	s.tx.queue = nil
	s.tx.unwatch()
	s.detach()
	s.Replies.Mode = ReplyOn
	s.resetSettings()
	s.Refresh()
}

// Refresh applies settings, and the session's own authentication, that have changed during a turn.
func (s *Session) Refresh() {
	l := s.Server.Limits.Load()
	if l != s.input.settings && !s.poster.closed.Load() {
		s.refreshUser(l.Users)
	}
	s.input.refresh(l, s.Authed || l.Users.NoAuthRequired() && s.Server.Loading() == "")
}

// Info describes the session. It may be called from any goroutine.
func (s *Session) Info() ClientInfo {
	s.shared.mu.Lock()
	defer s.shared.mu.Unlock()
	info := s.shared.info
	info.Unsent, info.LargeArgReceived = int(s.Conn.Unsent()), min(int(s.Conn.TargetFilled()), info.LargeArgSize)
	return info
}

// SetLibrary names the client's library, or its version.
func (s *Session) SetLibrary(version bool, value string) {
	s.shared.mu.Lock()
	defer s.shared.mu.Unlock()
	if version {
		s.shared.info.Library[1] = value
	} else {
		s.shared.info.Library[0] = value
	}
}

// Publish updates Info. input is the least number of unread bytes to show: those of a command that is
// answered after its turn.
func (s *Session) UpdateInfo(input int) {
	queued, queuedBytes, queuedArgs := -1, 0, 0
	if q := s.tx.queue; q != nil {
		queued, queuedBytes, queuedArgs = len(q.commands), q.args.Size(), q.args.Len()
	}
	name := "NULL"
	if s.last != nil {
		name = s.last.FullName
	}
	p := &s.shared
	p.mu.Lock()
	i := &p.info // changed in place, as a copy of it costs each turn some 20 ns
	i.ConnSettings, i.Command, i.Queued, i.QueuedBytes = s.ConnSettings, name, queued, queuedBytes
	i.Blocked, i.Proto, i.LastActive = s.blocked != nil || s.input.held, s.Conn.W.Proto, s.input.lastActive
	i.Unread = max(s.Conn.Unread(), s.input.size, input)
	i.ArgBytes, i.LargeArgSize, i.Watches = s.input.largeArgBytes, s.input.largeArg.Size(), len(s.tx.watches)
	i.QueuedArgs = queuedArgs
	if i.WatchBytes = 0; i.Watches > 0 {
		i.WatchBytes = s.tx.watchBytes
	}
	p.blocked = s.blocked
	p.mu.Unlock()
}

// Input returns how many bytes of input the session got in this turn.
func (s *Session) InputBytes() int { return s.input.size }

// Closed implements netloop.Session.
func (s *Session) Closed() {
	s.poster.close()
	s.input.releaseLargeArgs()
	s.input.clearHeld(s)
	if s.Replies.len() > 0 {
		s.w.waiting--
	}
	s.poster.runGuarded(func() {
		if s.blocked != nil {
			s.blocked.cancel()
		}
		s.tx.unwatch()
		s.detach()
	})
	if s.Link != nil && s.Link.Closed != nil {
		s.Link.Closed()
	}
	s.Server.removeSession(s)
}

// isLocal tells whether a client is on this machine.
func isLocal(c *eventloop.Conn) bool {
	a, err := netip.ParseAddrPort(c.Remote)
	return c.IsUnix() || err == nil && a.Addr().Unmap().IsLoopback()
}

func sortByID(list []*Session) {
	slices.SortFunc(list, func(a, b *Session) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
}
