package session

import (
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/redisync"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// endIteration finishes the session's work in this event loop iteration. It writes pending invalidations, updates Info,
// and closes the connection if it exceeds its limits.
func (s *Session) endIteration() {
	if s.poster.invalidations.pending.Load() {
		s.flushInvalidations()
	}
	if s.User == acl.Nobody {
		s.closeDeletedUser()
	}
	s.UpdateInfo(0)
	s.enforceLimits()
}

func (s *Session) enforceLimits() {
	if !s.Link.Is(redisync.RoleClient) {
		return // a downstream server's pending output is limited in its replication stream
	}
	class := ClassNormal
	if s.Subs > 0 || s.Monitors {
		class = ClassPubSub
	}
	if s.Replies.overLimit(class) {
		s.Conn.Close()
	} else {
		s.accountMemory()
	}
}

const (
	errOOM                    = reply.ErrOOM
	errNoReplicas reply.Error = "NOREPLICAS Not enough good replicas to write."
	errDiskFull   reply.Error = "MISCONF Errors writing to the AOF file: No space left on device"
	errCannotSave reply.Error = "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to " +
		"persist to disk. " +
		"Commands that may modify the data set are disabled, because this instance is configured to report errors " +
		"during writes " +
		"if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for details " +
		"about the RDB error."
)

// hasRestrictions reports whether any limit is in effect that commands must be checked against.
func (l *Limits) hasRestrictions() bool {
	return l.MaxMemory > 0 || l.MinReplicas > 0 || l.CannotSave || l.DiskFull || l.Upstream != nil ||
		l.FullShards != nil
}

// SetDiskFull records whether the disk that holds the node's log is full. While it is, writes are rejected before they
// execute.
func SetDiskFull(limits *atomic.Pointer[Limits], full bool) {
	for {
		old := limits.Load()
		next := *old
		if next.DiskFull = full; limits.CompareAndSwap(old, &next) {
			return
		}
	}
}

// CheckForwarded returns the error for a forwarded command with these flags if it must not run on this node, and ""
// otherwise.
func (srv *Server) CheckForwarded(flags command.Flag) reply.Error {
	l := srv.Limits.Load()
	if l.MaxMemory > 0 && srv.outOfMemory(nil) && flags&command.DenyOOM != 0 {
		return errOOM
	}
	return srv.checkWritable(l, flags)
}

// outOfMemory evicts keys if the node is over maxmemory, and reports whether it is still over the limit with nothing
// left to evict. locked is the shard whose mailbox lock the caller holds, or nil.
func (srv *Server) outOfMemory(locked *shard.Handle) bool {
	m := srv.Env.Memory
	return m.OverLimit() && m.Reclaim(locked, &srv.Env.Config.Load().Eviction) == shard.OutOfMemory
}

// checkWritable returns the error for a write command if the node cannot persist data or some keys have too few
// replicas. Otherwise it returns "".
func (srv *Server) checkWritable(l *Limits, flags command.Flag) reply.Error {
	switch {
	case flags&command.Write == 0:
		return ""
	case l.DiskFull:
		return errDiskFull
	case l.CannotSave:
		return errCannotSave
	case srv.TooFewReplicas(l):
		return errNoReplicas
	}
	return ""
}

// TooFewReplicas reports whether some keys have fewer in-sync replicas than min-replicas-to-write requires.
func (srv *Server) TooFewReplicas(l *Limits) bool {
	return int(srv.admission.minInSync.Load()) < l.MinReplicas
}

// checkRestrictions returns an error if the command must not run now, and "" otherwise. As in Redis, keys are evicted
// before every command, and the out-of-memory decision made then holds for the whole command.
func (s *Session) checkRestrictions(info *command.Info, args [][]byte) reply.Error {
	if reason := s.checkImport(info, args); reason != "" {
		return reason
	}
	l := s.input.settings
	if s.router.outOfMemory, s.router.oom = false, ""; l.MaxMemory > 0 || l.FullShards != nil {
		r := &s.router
		if r.outOfMemory = s.Server.outOfMemory(r.locked); r.outOfMemory {
			r.oom = errOOM
		}
		if s.poster.invalidations.pending.Load() {
			s.flushInvalidations() // invalidations for evicted keys precede the reply
		}
		switch {
		case r.outOfMemory && s.tx.queue != nil && info.Flags&command.Immediate == 0:
			// Queuing any command consumes memory.
			return errOOM
		case info.Flags&command.DenyOOM != 0:
			if reason := s.checkMemory(info, args); reason != "" {
				return reason
			}
		case info.Flags&command.MayReplicate != 0: // a script, which may call commands that need memory
			r.oom = s.checkMemory(info, args)
		}
	}
	return s.Server.checkWritable(l, info.Flags)
}

// checkMemory returns an OOM error if one of the command's keys is on a node that is out of memory or in a full shard,
// or if the command has no keys and this node is out of memory. Outside a transaction, a single-key command is always
// sent to its primary, which makes its own decision.
func (s *Session) checkMemory(info *command.Info, args [][]byte) reply.Error {
	fullPeers, fullShards := &s.Server.admission.full, s.input.settings.FullShards
	now := s.w.clock()
	if !s.router.outOfMemory && fullPeers.until.Load() < now && fullShards == nil {
		return ""
	}
	env, keys := s.Server.Env, s.w.keysOf(info, args)
	checkedByPrimary := info.Route == command.RouteSingle && s.tx.queue == nil
	for _, k := range keys {
		index := env.Slots.Shard(slot.Of(args[k.Pos]))
		switch primary := env.Shards[index].RemotePrimary(); {
		case primary == 0 && s.router.outOfMemory,
			primary != 0 && !checkedByPrimary && fullPeers.nodes[primary].Load() >= now:
			return errOOM
		case !checkedByPrimary && slices.Contains(fullShards, index):
			return reply.ErrShardFull
		}
	}
	if len(keys) == 0 && s.router.outOfMemory {
		return errOOM
	}
	return ""
}

// fullNodes tracks the peers that are out of memory. Each entry is the Unix time in milliseconds at which the peer's
// report expires unless it is repeated.
type fullNodes struct {
	until atomic.Int64 // the latest expiry among nodes
	nodes [topology.MaxMembers + 1]atomic.Int64
}

// fullReportTTLMillis is how long a report of a full node or shard remains valid.
const fullReportTTLMillis = 5000

// ReportFull records whether a peer has reported that it is out of memory.
func (srv *Server) ReportFull(node topology.MemberNumber, full bool) {
	f, until := &srv.admission.full, int64(0)
	if full {
		until = time.Now().UnixMilli() + fullReportTTLMillis
		f.until.Store(until)
	}
	f.nodes[node].Store(until)
}

// HasMemory reports whether a peer has memory headroom, meaning that it has not recently reported being out of memory.
func (srv *Server) HasMemory(node topology.MemberNumber) bool {
	return srv.admission.full.nodes[node].Load() < time.Now().UnixMilli()
}

// scriptCheck returns a function that checks the commands of the current script. Given a command's flags, the function
// returns an error if the command must not run.
func (s *Session) scriptCheck() func(command.Flag) reply.Error {
	l, oom, readOnly, stale := s.input.settings, s.router.oom, s.writesForbidden(), s.upstreamDown()
	return func(flags command.Flag) reply.Error {
		if stale && flags&command.Stale == 0 {
			return errStaleScript
		}
		if readOnly && flags&command.Write != 0 {
			return errReadOnly
		}
		if oom != "" && flags&command.DenyOOM != 0 {
			return oom
		}
		return s.Server.checkWritable(l, flags)
	}
}

// mayDebug reports whether the client on this connection may use DEBUG.
func (l *Limits) mayDebug(c *eventloop.Conn) bool {
	return l.Debug == DebugAll || l.Debug == DebugLocal && isLocal(c)
}

// ReapIdle disconnects clients that have been idle for longer than the timeout setting, unless they are blocked or
// subscribed. It also disconnects clients that have exceeded auth-timeout or have been over their soft output limit for
// too long. It is called about once per second. now is in Unix milliseconds.
func (srv *Server) ReapIdle(now int64) {
	if srv.admission.reapingPaused.Load() {
		return
	}
	srv.recountClientMemory()
	oldest := int64(math.MinInt64)
	if seconds := srv.Limits.Load().IdleSeconds; seconds > 0 {
		oldest = now - int64(seconds)*1000
	}
	for _, s := range srv.reapable(oldest, now) {
		s.poster.postIfOpen(func() {
			if s.shared.info.authExpired(srv.Limits.Load(), now) {
				s.Conn.Close()
			}
			if s.input.lastActive < oldest && s.blocked == nil && s.Subs == 0 && !s.Monitors &&
				s.Link.Is(redisync.RoleClient) {
				s.Conn.Close()
			}
			s.enforceLimits()
		})
	}
	srv.EvictClients()
}

// PauseReaping disables or re-enables ReapIdle.
func (srv *Server) PauseReaping(paused bool) { srv.admission.reapingPaused.Store(paused) }

// reapable returns the clients that ReapIdle must check: those last active before oldest, those with unsent output, and
// those that have exceeded auth-timeout.
func (srv *Server) reapable(oldest, now int64) (list []*Session) {
	limits := srv.Limits.Load()
	srv.mu.Lock()
	defer srv.mu.Unlock()
	for _, s := range srv.clients {
		if info := s.Info(); info.Unsent > 0 || info.LastActive < oldest || info.authExpired(limits, now) {
			list = append(list, s)
		}
	}
	return list
}

// Kill closes the session's connection from another session or goroutine. The session immediately disappears from
// Server.Clients, and no more of its input is processed.
func (s *Session) Kill() {
	s.shared.killed.Store(true)
	s.Server.removeSession(s)
	s.Conn.Post(s.Conn.Close)
}

// Postpone pauses the connection. The caller must call respond exactly once, from any goroutine, to send the reply and
// resume the connection.
func (s *Session) Postpone() (respond func(write func(*reply.Writer))) {
	s.Conn.Pause()
	return func(write func(*reply.Writer)) {
		s.poster.postIfOpen(func() {
			out := &reply.Writer{Proto: s.Conn.W.Proto}
			write(out)
			s.replyAndResume(out)
		})
	}
}

// WatchScripts detects scripts that have run for longer than busy-reply-threshold. Most commands are rejected until
// those scripts end. It is called a few times per second. now is in Unix milliseconds.
func (srv *Server) WatchScripts(now int64) {
	for _, slow := range srv.Env.ScriptTracker.Tick(now, srv.Limits.Load().BusyMillis) {
		slog.Warn("slow script detected", "client", slow.Client, "elapsed_ms", slow.Millis,
			"stop_with", slow.Kind.KillCommand())
	}
	if busy, changed := srv.Env.ScriptTracker.Announcement(); changed {
		srv.broadcastBusy(busy)
	}
	if srv.Env.ScriptTracker.Busy() {
		for _, h := range srv.Env.Shards {
			h.RejectWaiters() // fail the commands that are waiting for the script's keys
		}
	}
}
