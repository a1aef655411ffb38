package session

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// endIteration finishes the session's work in this event loop iteration. It writes pending invalidations, updates Info,
// and closes the connection if it exceeds its limits.
func (s *Session) endIteration() {
	if s.invalidations.pending.Load() {
		s.flushInvalidations()
	}
	if s.User == acl.Nobody {
		s.closeDeletedUser()
	}
	s.UpdateInfo(0)
	s.enforceLimits()
}

// enforceLimits closes the connection if it has too much unsent output, and otherwise accounts for its memory.
func (s *Session) enforceLimits() {
	if !s.Link.Is(RoleClient) {
		return // a downstream server's pending output is limited in its replication stream
	}
	class := admission.ClassNormal
	if s.Subs > 0 || s.Monitors {
		class = admission.ClassPubSub
	}
	if s.overOutputLimit(class) {
		s.Conn.Close()
	} else {
		s.accountMemory()
	}
}

// overOutputLimit reports whether the unsent output exceeds client-output-buffer-limit for this client class. If so, it
// counts a disconnection, and the caller must close the connection.
func (s *Session) overOutputLimit(class int) bool {
	l := &s.Server.Admission.Limits().Output[class]
	unsent := max(int64(len(s.Conn.W.Buf)), s.Conn.Unsent())
	if l.Soft == 0 || unsent <= l.Soft {
		s.overSoftLimitSince = 0
	} else if s.overSoftLimitSince == 0 {
		s.overSoftLimitSince = s.w.routing.Now()
	}
	exceeded := l.Hard > 0 && unsent > l.Hard ||
		s.overSoftLimitSince > 0 && s.w.routing.Now()-s.overSoftLimitSince > int64(l.SoftSeconds)*1000
	if exceeded && !s.Conn.Closing() {
		s.Server.Stats.OutputDisconnects.Add(1)
	}
	return exceeded
}

// checkRestrictions returns an error if the command must not run now, and "" otherwise. As in Redis, keys are evicted
// before every command, and the out-of-memory decision made then holds for the whole command.
func (s *Session) checkRestrictions(info *command.Info, args [][]byte) reply.Error {
	if reason := s.checkImport(info, args); reason != "" {
		return reason
	}
	if reason := s.checkCoverage(info, args); reason != "" {
		return reason
	}
	l := s.input.settings
	s.current.outOfMemory, s.current.scriptOOM = false, ""
	if l.MaxMemory > 0 || l.FullShards != nil {
		s.current.outOfMemory = s.Server.Admission.EvictAndCheckOOM(s.router.LockedShard())
		if s.current.outOfMemory && s.isFullWithoutKeys(s.w.routing.Now()) {
			s.current.scriptOOM = reply.ErrOOM
		}
		if s.invalidations.pending.Load() {
			s.flushInvalidations() // invalidations for evicted keys precede the reply
		}
		switch {
		case info.Flags&command.DenyOOM != 0:
			if reason := s.checkMemory(info, args); reason != "" {
				return reason
			}
		case info.Flags&command.MayReplicate != 0: // a script, which may call commands that need memory
			s.current.scriptOOM = s.checkMemory(info, args)
		}
	}
	// The primary checks a single-key command itself, and EXEC checks its queue.
	s.current.peerDiskFull = l.FullDisks != nil && info.Route != command.RouteSingle && s.tx.queue == nil &&
		s.mayWriteToFullDisk(info, args)
	return s.checkWritable(l, info.Flags, s.current.peerDiskFull)
}

// checkWritable is admission.Controller.CheckWritable for a command that may also need the disk of another node.
func (s *Session) checkWritable(l *admission.Limits, flags command.Flag, peerDiskFull bool) reply.Error {
	if peerDiskFull && flags&command.Write != 0 {
		return admission.ErrDiskFull
	}
	return s.Server.Admission.CheckWritable(l, flags)
}

// mayWriteToFullDisk reports whether a write or a script declares a key on another node whose disk is full. That node
// cannot reject a step in the middle of a transaction.
func (s *Session) mayWriteToFullDisk(info *command.Info, args [][]byte) bool {
	full, env := s.input.settings.FullDisks, s.Server.env
	if full == nil || info.Flags&(command.Write|command.MayReplicate) == 0 {
		return false
	}
	topo := env.Topology.Load()
	return slices.ContainsFunc(s.w.routing.KeysOf(info, args), func(k command.KeyPos) bool {
		return slices.Contains(full, topo.Assignments[slot.ShardIn(topo.Slots, args[k.Pos])].Primary)
	})
}

// lacksCoverage reports whether cluster-require-full-coverage restricts this session now. It never restricts an import,
// because the upstream server has already executed the commands.
func (s *Session) lacksCoverage() bool {
	return s.Server.Admission.LacksCoverage(s.input.settings) && !s.Link.Is(RoleUpstream)
}

// checkCoverage returns an error if cluster-require-full-coverage forbids the command now, and "" otherwise. As in
// Redis, it applies only to commands that name keys or shard channels.
func (s *Session) checkCoverage(info *command.Info, args [][]byte) reply.Error {
	switch coverage := s.input.settings.Coverage; {
	case !s.lacksCoverage() || len(info.Keys) == 0:
		return ""
	case info.Flags&command.PubSub != 0:
		return coverage.Check(admission.UsesShardChannels)
	case len(s.w.routing.KeysOf(info, args)) == 0:
		return ""
	case s.Server.env.FlagsOf(info, args)&command.Write != 0:
		return coverage.Check(admission.WritesKeys)
	default:
		return coverage.Check(admission.ReadsKeys)
	}
}

// checkMemory returns an OOM error if any of the command's keys is in a full shard or on a full node. See
// isFullWithoutKeys for a command without keys. Outside a transaction, a single-key command is rejected here only if
// its key is local and this node is full. The key's primary makes all other checks.
func (s *Session) checkMemory(info *command.Info, args [][]byte) reply.Error {
	controller, fullShards := s.Server.Admission, s.input.settings.FullShards
	now := s.w.routing.Now()
	if !s.current.outOfMemory && !controller.AnyPeerFullAt(now) && fullShards == nil {
		return ""
	}
	env, keys := s.Server.env, s.w.routing.KeysOf(info, args)
	checkedByPrimary := info.Route == command.RouteSingle && s.tx.queue == nil
	for _, k := range keys {
		index := slot.ShardIn(env.Topology.Load().Slots, args[k.Pos])
		switch primary := env.Shards.Get(index).RemotePrimary(); {
		case primary == 0 && s.current.outOfMemory,
			primary != 0 && !checkedByPrimary && controller.PeerFullAt(primary, now):
			return reply.ErrOOM
		case !checkedByPrimary && slices.Contains(fullShards, index):
			return reply.ErrShardFull
		}
	}
	if len(keys) == 0 && s.isFullWithoutKeys(now) {
		return reply.ErrOOM
	}
	return ""
}

// isFullWithoutKeys reports whether a command that declares no keys lacks memory. This node's memory decides, unless it
// has only replicas. Those are always full in a cache, so a primary decides instead, which is the hub if there is one.
func (s *Session) isFullWithoutKeys(now int64) bool {
	if topo := s.Server.env.Topology.Load(); topo.ShardCount(topo.Self) == 0 {
		return s.Server.Admission.PeerFullAt(topo.AssignmentOf(0).Primary, now)
	}
	return s.current.outOfMemory
}

// scriptCheck returns a function that checks the commands of the current script. Given a command's flags, the function
// returns an error if the command must not run.
func (s *Session) scriptCheck() func(command.Flag) reply.Error {
	l, oom, readOnly, stale := s.input.settings, s.current.scriptOOM, s.writesForbidden(), s.upstreamDown()
	lacksCoverage, peerDiskFull := s.lacksCoverage(), s.current.peerDiskFull
	return func(flags command.Flag) reply.Error {
		if lacksCoverage && flags&command.Write != 0 { // A script can use keys that it has not declared.
			return l.Coverage.Check(admission.WritesKeys)
		}
		if lacksCoverage && flags&command.ReadOnly != 0 && !l.Coverage.AllowReads {
			return l.Coverage.Check(admission.ReadsKeys)
		}
		if stale && flags&command.Stale == 0 {
			return errStaleScript
		}
		if readOnly && flags&command.Write != 0 {
			return errReadOnly
		}
		if oom != "" && flags&command.DenyOOM != 0 {
			return oom
		}
		return s.checkWritable(l, flags, peerDiskFull)
	}
}

// ReapIdle disconnects clients that have been idle for longer than the timeout setting, except for blocked clients,
// subscribers, monitors and replication links. It also disconnects clients that have exceeded auth-timeout or have been
// over their soft output limit for too long, and enforces maxmemory-clients. It is called about once per second. now is
// in Unix milliseconds.
func (srv *Server) ReapIdle(now int64) {
	if srv.reapingPaused.Load() {
		return
	}
	srv.RecountClientMemory()
	oldest := int64(math.MinInt64)
	if seconds := srv.Admission.Limits().IdleSeconds; seconds > 0 {
		oldest = now - int64(seconds)*1000
	}
	limits := srv.Admission.Limits()
	var candidates []*Session
	srv.Clients.each(func(s *Session) {
		if info := s.Info(); info.Unsent > 0 || info.LastActive < oldest || info.authExpired(limits, now) {
			candidates = append(candidates, s)
		}
	})
	for _, s := range candidates {
		s.poster.PostIfOpen(func() {
			if s.shared.info.authExpired(srv.Admission.Limits(), now) {
				s.Conn.Close()
			}
			if s.input.lastActive < oldest && s.blocked == nil && s.Subs == 0 && !s.Monitors &&
				s.Link.Is(RoleClient) {
				s.Conn.Close()
			}
			s.enforceLimits()
		})
	}
	srv.EvictClients()
}

// PauseReaping disables or re-enables ReapIdle.
func (srv *Server) PauseReaping(paused bool) { srv.reapingPaused.Store(paused) }

// A shard reports each changed element together with its key, for example to snapshots and to client-side caching. The
// cost of a write can therefore be the length of its key times the number of its arguments.
const (
	// maxKeyWork limits that product.
	maxKeyWork = 1 << 32
	// maxArgsForAnyKey is the number of arguments up to which even a key of 512 MiB is within the limit.
	maxArgsForAnyKey = 8

	errKeyWork reply.Error = "ERR the key is too long for a command with so many arguments"
)

func exceedsKeyWork(info *command.Info, args [][]byte) bool {
	return info.KeyPos > 0 && info.Flags&command.Write != 0 && len(args[info.KeyPos])*len(args) > maxKeyWork
}
