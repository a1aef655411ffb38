package session

import (
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// endTurn ends the session's turn: it updates Info, and closes the connection if it has too much
// unsent output.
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
	if !s.Link.Is(RoleClient) {
		return // what waits for a replica is in its stream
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
	errCannotSave reply.Error = "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. " +
		"Commands that may modify the data set are disabled, because this instance is configured to report errors during writes " +
		"if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error."
)

// scarce tells whether there is a limit that commands must be checked against.
func (l *Limits) hasRestrictions() bool {
	return l.MaxMemory > 0 || l.MinReplicas > 0 || l.CannotSave || l.DiskFull || l.Upstream != nil || l.FullShards != nil
}

// SetDiskFull tells whether the disk has no room for the node's log. Then writes are refused before they are executed.
func SetDiskFull(limits *atomic.Pointer[Limits], full bool) {
	for {
		old := limits.Load()
		next := *old
		if next.DiskFull = full; limits.CompareAndSwap(old, &next) {
			return
		}
	}
}

// Scarce returns why a command with these flags, which another node has sent, must not run here.
func (srv *Server) CheckForwarded(flags command.Flag) reply.Error {
	l := srv.Limits.Load()
	if l.MaxMemory > 0 && srv.outOfMemory(nil) && flags&command.DenyOOM != 0 {
		return errOOM
	}
	return srv.checkWritable(l, flags)
}

// full makes room if the node has more in use than maxmemory, and tells whether it has none and can make none. own is the
// shard whose mailbox the caller owns, or nil.
func (srv *Server) outOfMemory(locked *shard.Handle) bool {
	m := srv.Env.Memory
	return m.OverLimit() && m.Reclaim(locked, &srv.Env.Config.Load().Eviction) == shard.OutOfMemory
}

// forbids returns the error for commands with these flags if not all keys of the cluster have enough copies, or the disk takes
// no more.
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

// FewCopies tells whether some keys have fewer copies than min-replicas-to-write asks for.
func (srv *Server) TooFewReplicas(l *Limits) bool {
	return int(srv.admission.minInSync.Load()) < l.MinReplicas
}

// scarce returns why a command must not run now. As in Redis keys are evicted before any command, and whether there is
// room is decided then for all that it does.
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
			s.flushInvalidations() // which keys were evicted, before the reply
		}
		switch {
		case r.outOfMemory && s.tx.queue != nil && info.Flags&command.Immediate == 0: // the queue takes memory in any case
			return errOOM
		case info.Flags&command.DenyOOM != 0:
			if reason := s.checkMemory(info, args); reason != "" {
				return reason
			}
		case info.Flags&command.MayReplicate != 0: // a script, which may come to need memory
			r.oom = s.checkMemory(info, args)
		}
	}
	return s.Server.checkWritable(l, info.Flags)
}

// lacksRoom returns an OOM error if one of a command's keys is on a node that has no room or in a shard that is full, or
// if the command has no keys and this node has no room. A command on one key is sent to the node that has it in any case,
// which judges for itself, unless it is part of a transaction.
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
		case primary == 0 && s.router.outOfMemory, primary != 0 && !checkedByPrimary && fullPeers.nodes[primary].Load() >= now:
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

// fullNodes are the other nodes that have no room. Each counts until a time in Unix milliseconds, unless it says so again.
type fullNodes struct {
	until atomic.Int64 // the last of them
	nodes [topology.MaxMembers + 1]atomic.Int64
}

// fullFor is how long a node counts as full after it has said so, in milliseconds.
const fullReportTTLMillis = 5000

// NoteFull notes whether another node has said that it has no room.
func (srv *Server) ReportFull(node topology.MemberNumber, full bool) {
	f, until := &srv.admission.full, int64(0)
	if full {
		until = time.Now().UnixMilli() + fullReportTTLMillis
		f.until.Store(until)
	}
	f.nodes[node].Store(until)
}

// HasRoom tells whether another node has not said lately that it is full.
func (srv *Server) HasMemory(node topology.MemberNumber) bool {
	return srv.admission.full.nodes[node].Load() < time.Now().UnixMilli()
}

// gate returns why a command with these flags must not run in the script that runs now.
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

// mayDebug tells whether a client at this address may use DEBUG.
func (l *Limits) mayDebug(c *eventloop.Conn) bool {
	return l.Debug == DebugAll || l.Debug == DebugLocal && isLocal(c)
}

// ReapIdle closes the connections of clients that have sent nothing for longer than timeout, unless
// they are blocked or subscribed, and of clients whose output is over its soft limit for too long. It
// is called about once a second. now is in Unix milliseconds.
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
			if s.input.lastActive < oldest && s.blocked == nil && s.Subs == 0 && !s.Monitors && s.Link.Is(RoleClient) {
				s.Conn.Close()
			}
			s.enforceLimits()
		})
	}
	srv.EvictClients()
}

// PauseReaping makes a server's ReapIdle do nothing, or ends that.
func (srv *Server) PauseReaping(paused bool) { srv.admission.reapingPaused.Store(paused) }

// reapable returns the clients that ReapIdle must check: those last seen before oldest, those with
// unsent output, and those that have exceeded auth-timeout.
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

// Kill ends another client's connection. Clients does not list it any more, and no more of its input
// is read.
func (s *Session) Kill() {
	s.shared.killed.Store(true)
	s.Server.removeSession(s)
	s.Conn.Post(s.Conn.Close)
}

// Postpone pauses the connection. The caller must call answer once, from any goroutine, to send the
// reply and resume it.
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

// EachShard runs f on every shard: at once if the shard is idle, else by a message, which the shard
// handles before any later command of this client.
func (srv *Server) EachShard(f func(*engine.Engine)) {
	for _, h := range srv.Env.Shards {
		if h.Mailbox.TryLock() {
			h.Mailbox.Invoke(shard.Func(f))
			h.Mailbox.Unlock()
		} else {
			h.Send(shard.Func(f))
		}
	}
}

// WatchScripts looks for scripts that have run for longer than busy-reply-threshold: most commands are
// refused until they end. It is called a few times a second. now is in Unix milliseconds.
func (srv *Server) WatchScripts(now int64) {
	for _, slow := range srv.Env.ScriptTracker.Tick(now, srv.Limits.Load().BusyMillis) {
		slog.Warn("slow script: "+slow.Kind.KillCommand()+" ends it", "client", slow.Client, "millis", slow.Millis)
	}
	if busy, changed := srv.Env.ScriptTracker.Announcement(); changed {
		srv.broadcastBusy(busy)
	}
	if srv.Env.ScriptTracker.Busy() {
		srv.EachShard((*engine.Engine).RejectWaiters) // who waits for its keys hears of it
	}
}
