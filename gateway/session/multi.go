package session

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// transaction holds a client's MULTI and WATCH state.
type transaction struct {
	s            *Session
	queue        *multiQueue // nil outside MULTI
	watches      []saga.Watch
	watched      map[watchedKey]struct{} // the keys of watches
	watchError   reply.Error             // error from a failed WATCH since the last EXEC, DISCARD or UNWATCH
	watchBytes   int                     // total length of the watched keys; valid only if watches is not empty
	execCommands []*command.Info         // the commands of the last EXEC
	postponing   bool                    // some commands of the running transaction are postponed; see postpone
	setDB        func(db int)            // applies a SELECT that ran inside the transaction
}

// watchedKey identifies a key that a client watches.
type watchedKey struct {
	db   int
	name string
}

// multiQueue holds the commands queued between MULTI and EXEC.
type multiQueue struct {
	commands []saga.Queued
	failed   bool        // a command was rejected, so EXEC will fail
	args     argbuf.List // storage for the arguments of commands
}

// add queues a command.
func (q *multiQueue) add(info *command.Info, args [][]byte) {
	q.commands = append(q.commands, saga.Queued{Cmd: info, Args: q.args.Clone(args)})
}

// enqueue adds a command to the open transaction, unless that has already failed. As in Redis, a client whose queued
// commands exceed client-query-buffer-limit is disconnected.
func (s *Session) enqueue(info *command.Info, args [][]byte) {
	q := s.tx.queue
	if !q.failed {
		q.add(info, args)
	}
	if q.size() > s.input.limits.MaxQuery && s.Link.Is(RoleClient) {
		s.Server.Stats.QueryDisconnects.Add(1)
		s.Conn.CloseAfterReply()
		return
	}
	s.Replies.Out().Simple("QUEUED")
}

// size returns the size of the queued arguments, counted as in Redis, which adds a pointer to the length of each.
func (q *multiQueue) size() int64 { return int64(q.args.Size() + 8*q.args.Len()) }

// maxReusedCommands and maxReusedArgBytes limit the size of a queue whose memory the event loop keeps for the next
// transaction.
const (
	maxReusedCommands = 64
	maxReusedArgBytes = 16 << 10
)

// newQueue returns an empty queue.
func (w *worker) newQueue() *multiQueue {
	q := w.queue
	if q == nil {
		return &multiQueue{}
	}
	w.queue = nil
	return q
}

// recycleQueue keeps the memory of a queue for reuse. The queue must no longer be referenced.
func (w *worker) recycleQueue(q *multiQueue) {
	if len(q.commands) > maxReusedCommands || q.args.Size() > maxReusedArgBytes {
		return
	}
	clear(q.commands)
	q.commands, q.failed = q.commands[:0], false
	q.args.Reset()
	w.queue = q
}

const (
	errNestedMulti    reply.Error = "ERR MULTI calls can not be nested"
	errExecNoMulti    reply.Error = "ERR EXEC without MULTI"
	errDiscardNoMulti reply.Error = "ERR DISCARD without MULTI"
	errWatchInMulti   reply.Error = "ERR WATCH inside MULTI is not allowed"
)

func multi(s *Session, r *LocalCall) {
	if s.tx.queue != nil {
		r.Out.Error(errNestedMulti)
		return
	}
	s.tx.queue = s.w.newQueue()
	r.Out.OK()
}

func discard(s *Session, r *LocalCall) {
	if s.tx.queue == nil {
		r.Out.Error(errDiscardNoMulti)
		return
	}
	s.tx.queue = nil
	s.tx.unwatch()
	r.Out.OK()
}

// canPipeline is Session.canPipeline for MULTI and the commands after it. A transaction is never queued behind a
// command that may be withdrawn, because the router could not withdraw the transaction with it.
func (t *transaction) canPipeline(info *command.Info, args [][]byte) bool {
	s, q := t.s, t.queue
	switch {
	case q == nil:
		return !s.router.MayWithdraw()
	case info.Spec != &execSpec:
		return info.Flags&command.Immediate == 0
	case len(t.watches) > 0:
		return false
	}
	for _, c := range q.commands {
		needsSession := c.Cmd.Route == command.RouteLocal && c.Cmd.Flags&command.Sessionless == 0
		if needsSession || !s.hasScriptFor(c.Cmd, c.Args) {
			return false
		}
	}
	return s.router.CanPipelineCall(&saga.Call{
		Cmd: s.Server.Table.Find(saga.ExecName), Args: args, DB: s.DB, Queue: q.commands, Out: &s.Conn.W,
	})
}

// exec implements EXEC by running the queue as one saga. The transaction and its watches end regardless of the outcome.
func exec(s *Session, r *LocalCall) {
	t, q := &s.tx, s.tx.queue
	if q == nil {
		r.Out.Error(errExecNoMulti)
		return
	}
	if !q.failed && s.fetchScripts(r.Cmd, r.Args, q.commands) {
		return
	}
	reason := s.checkQueueRestrictions(q)
	if t.watchError != "" { // Clients pipeline WATCH, so they may have sent EXEC before they saw the WATCH error.
		reason = "WATCH failed: " + t.watchError
	}
	t.queue = nil
	if reason != "" {
		t.unwatch()
		r.Out.Error(reply.ExecAbort(reason))
		return
	}
	if q.failed {
		t.unwatch()
		r.Out.Error(reply.ErrExecAbort)
		return
	}
	if s.User.Restricted {
		s.checkQueueACL(q.commands)
	}
	if t.setDB == nil {
		t.setDB = func(db int) { s.DB = db }
	}
	watches, db := t.watches, s.DB
	t.forgetWatches()
	call := &s.w.call
	*call = saga.Call{Cmd: s.Server.Table.Find(saga.ExecName), Args: r.Args, DB: s.DB, Queue: q.commands,
		Watches: watches, OnSelect: t.setDB}
	postponedCmds := t.postpone(q.commands)
	t.recordCommands(q.commands)
	logged := r.Cmd
	if len(q.commands) == 1 { // The slow log shows this command instead of EXEC.
		logged = q.commands[0].Cmd
	}
	if len(watches) == 0 && len(postponedCmds) == 0 {
		s.countQueue(q.commands, db)
		ticket, start, replyStart, errs := s.Replies.NextTicket(), s.stats.LastStart(), len(r.Out.Buf), r.Out.Errs
		s.runCall(call, nil) // runCall copies any data that it needs after returning
		if pending := s.Replies.Find(ticket); pending != nil {
			pending.Queued = slices.Clone(t.execCommands)
		} else if r.Out.Errs > errs {
			s.countFailed(t.execCommands, r.Out.Buf[replyStart:])
		}
		if s.input.settings.Slow.Enabled() {
			s.submitSlowlog(logged, ticket, start, time.Since(start), func(dst argbuf.Packed) argbuf.Packed {
				return s.input.settings.Slow.AppendLoggedQueue(dst, q.commands)
			})
		}
		s.w.recycleQueue(q)
		return
	}
	start := s.stats.LastStart()
	// The shards must keep the watches until the saga has checked them.
	s.runCall(call, func(out *reply.Writer) {
		s.Server.unwatch(watches)
		if v, _ := reply.Parse(out.Buf); !v.Null() {
			s.countQueue(q.commands, db)
			s.countFailed(t.execCommands, out.Buf)
		}
		if s.input.settings.Slow.Enabled() {
			s.logIfSlow(logged, start, time.Since(start), func(dst argbuf.Packed) argbuf.Packed {
				return s.input.settings.Slow.AppendLoggedQueue(dst, q.commands)
			})
		}
		if len(postponedCmds) == 0 {
			s.Conn.W.Raw(out.Buf)
			s.w.recycleQueue(q)
			return
		}
		t.splice(out.Buf, postponedCmds)
	})
}

// countQueue counts the commands of a transaction that is running or has run, and reports them to MONITOR clients. db
// is the database in which the transaction starts.
func (s *Session) countQueue(queue []saga.Queued, db int) {
	for i := range queue {
		s.stats.Count(queue[i].Cmd)
	}
	if s.Server.env.Monitored.Load() {
		s.monitorQueue(queue, db)
	}
}

// flags returns the union of the flags of the queued commands.
func (q *multiQueue) flags(env *saga.Env) (flags command.Flag) {
	for i := range q.commands {
		flags |= env.FlagsOf(q.commands[i].Cmd, q.commands[i].Args)
	}
	return flags
}

// checkQueueRestrictions returns an error if the transaction must not run now, and "" otherwise.
func (s *Session) checkQueueRestrictions(q *multiQueue) reply.Error {
	l := s.input.settings
	if !l.HasRestrictions() {
		return ""
	}
	s.current.peerDiskFull = slices.ContainsFunc(q.commands, func(c saga.Queued) bool {
		return s.mayWriteToFullDisk(c.Cmd, c.Args)
	})
	for i := range q.commands {
		c := &q.commands[i]
		flags := s.Server.env.FlagsOf(c.Cmd, c.Args)
		if flags&command.DenyOOM != 0 {
			if reason := s.checkMemory(c.Cmd, c.Args); reason != "" {
				return reason
			}
		}
		reason := cmp.Or(s.checkImport(c.Cmd, c.Args), s.checkCoverage(c.Cmd, c.Args),
			s.checkWritable(l, flags, s.current.peerDiskFull))
		if reason != "" {
			return reason
		}
	}
	return ""
}

// watch implements WATCH. It reads the versions of all keys from their shards at a single point in time.
func watch(s *Session, r *LocalCall) {
	if s.tx.queue != nil {
		r.Out.Error(errWatchInMulti)
		return
	}
	db, args := s.DB, s.tx.omitWatched(s.DB, r.Args)
	keys := args[1:]
	if len(keys) == 0 {
		r.Out.OK()
		return
	}
	patterns := s.Server.Topology.Load().KeyPatterns().Generation()
	call := &s.w.call
	*call = saga.Call{Cmd: s.Server.Table.Find(saga.WatchName), Args: args, DB: db}
	s.runCall(call, func(out *reply.Writer) {
		var failure reply.Error
		if v, _ := reply.Parse(out.Buf); v.IsError() {
			failure = reply.Error(v.Bulk)
		}
		i := 0
		reply.Elements(out.Buf, func(v reply.Value) {
			if v.IsError() {
				failure = reply.Error(v.Bulk)
			} else {
				s.tx.addWatch(saga.Watch{DB: db, Key: keys[i], Version: v.Int, KeyPatterns: patterns})
			}
			i++
		})
		if failure == "" {
			s.Conn.W.OK()
			return
		}
		s.tx.watchError = failure
		s.Conn.W.Raw([]byte("-" + failure + "\r\n")) // The router has counted the error already.
	})
}

// omitWatched returns a copy of the arguments of WATCH without repeated keys, and without those that the client already
// watches. The earlier watch of a key detects every change that a new one would.
func (t *transaction) omitWatched(db int, args [][]byte) [][]byte {
	rest, seen := append(make([][]byte, 0, len(args)), args[0]), map[string]bool{}
	for _, key := range args[1:] {
		name := string(key)
		if _, watched := t.watched[watchedKey{db, name}]; !watched && !seen[name] {
			rest, seen[name] = append(rest, key), true
		}
	}
	return argbuf.Clone(rest)
}

func (t *transaction) addWatch(w saga.Watch) {
	if len(t.watches) == 0 {
		t.watchBytes = 0
		t.s.Server.Stats.Watching.Add(1)
	}
	if t.watched == nil {
		t.watched = map[watchedKey]struct{}{}
	}
	t.watched[watchedKey{w.DB, string(w.Key)}] = struct{}{}
	t.watches = append(t.watches, w)
	t.watchBytes += len(w.Key)
}

// maxReusedWatches limits the size of the map of watched keys that a client keeps for its next transaction.
const maxReusedWatches = 8

// forgetWatches clears the list of watches. The caller must remove them from their shards.
func (t *transaction) forgetWatches() {
	if len(t.watches) > 0 {
		t.s.Server.Stats.Watching.Add(-1)
	}
	if len(t.watched) > maxReusedWatches {
		t.watched = nil
	}
	clear(t.watched)
	t.watches = nil
}

func unwatchAll(s *Session, r *LocalCall) {
	s.tx.unwatch()
	r.Out.OK()
}

// unwatch removes all watches.
func (t *transaction) unwatch() {
	t.s.Server.unwatch(t.watches)
	t.forgetWatches()
	t.watchError = ""
}

func (srv *Server) unwatch(watches []saga.Watch) {
	if len(watches) > 0 {
		srv.Sagas.Unwatch(watches)
	}
}

// recordCommands saves the commands of a transaction that is about to run, for use by countFailed.
func (t *transaction) recordCommands(queue []saga.Queued) {
	if t.execCommands = t.execCommands[:0]; cap(t.execCommands) > maxReusedCommands {
		t.execCommands = nil
	}
	for i := range queue {
		t.execCommands = append(t.execCommands, queue[i].Cmd)
	}
}

// countFailed records a failure for each command of a transaction whose element in the EXEC reply is an error.
// It returns the number of failures.
func (s *Session) countFailed(commands []*command.Info, exec []byte) (failed uint64) {
	if !bytes.Contains(exec, []byte("\r\n-")) {
		return 0
	}
	v, rest := reply.Parse(exec)
	if v.Kind != '*' || v.Len != len(commands) {
		return 0
	}
	for _, info := range commands {
		if rest[0] == '-' {
			s.stats.CountFailed(info)
			failed++
		}
		rest = reply.SkipValue(rest)
	}
	return failed
}

// isExec reports whether info is the saga command that runs a transaction.
func isExec(info *command.Info) bool { return info != nil && info.Name == saga.ExecName }
