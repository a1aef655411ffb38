package session

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// blockedCommand is the session's side of a blocked command. Several events can end the wait: a shard receiving an
// element, the timeout, CLIENT UNBLOCK, the connection closing, or a shard moving. They race to set claimed, and the
// winner is responsible for the reply.
type blockedCommand struct {
	s          *Session
	block      *saga.Blocked
	call       *saga.Call // the command, kept so that it can be rerun
	user       *acl.User  // the client's user when it blocked
	waitStart  int64      // when the client first blocked, in Unix milliseconds
	began      time.Time  // start of the current wait; a rerun command may block again
	queues     []waitQueue
	remote     bool   // one of the queues is on another node
	next       func() // called after the command has been rerun
	claimed    atomic.Bool
	timer      *time.Timer
	retryTimer *time.Timer
}

// waitQueue identifies a shard on which the waiter is queued.
type waitQueue struct {
	shard    int
	epoch    uint64 // the shard's epoch when the waiter was queued
	key      []byte // the first of the waiter's keys on that shard
	patterns uint64 // the generation of the key patterns when the waiter was queued
}

// block suspends the connection for a waiter that has been queued on its keys. waitStart is when the client first
// blocked, in Unix milliseconds. block runs on the session's event loop while the saga still holds the key locks, so
// the waiter cannot be served yet.
func (s *Session) block(waitStart int64, call *saga.Call, block *saga.Blocked) {
	s.blockUnder(s.Server.Topology.Load(), waitStart, call, block) // A shard cannot move while a key of it is locked.
}

// blockUnder is block for a waiter that has been queued under the given topology.
func (s *Session) blockUnder(topo *topology.Topology, waitStart int64, call *saga.Call, block *saga.Blocked) {
	b := &blockedCommand{s: s, block: block, user: s.User, waitStart: waitStart, queues: waitQueuesOf(topo, block.Keys)}
	b.remote = slices.ContainsFunc(b.queues, func(q waitQueue) bool { return !topo.IsLocal(q.shard) })
	w := block.Waiter
	w.Claim = b.claimToRerun
	w.Done = func(out []byte) { b.reply(append([]byte(nil), out...)) }
	block.Retry = func() { rerunBlocked([]*blockedCommand{b}) }
	b.prepareRerun(call)
	// A shard can neither see the keys of other nodes nor track a key for the client.
	if b.remote || call.Client.Tracks {
		w.Serve = nil
	}
	if w.Serve == nil || len(block.Keys) > 1 {
		w.Handoff = b.handoff
	}
	if s.poster.Closed() {
		b.claim()
		b.removeWaiter()
		return
	}
	b.start()
	if s.Conn.HungUp() { // The connection is about to close, and a key may already have been offered.
		b.claim()
	}
	if how := s.current.unblock; how != notUnblocked {
		s.Unblock(how == unblockedWithError)
	}
	if b.remote {
		s.Server.Sagas.RegisterWaiter(w)
	}
	if b.movedQueue(s.Server.Topology.Load()) != nil { // TopologyChanged may have run before this command was visible
		rerunBlocked([]*blockedCommand{b})
	}
}

// handoff implements engine.Waiter.Handoff by running the command again; see router.Handoffs.
func (b *blockedCommand) handoff(db int, key []byte) {
	s, srv := b.s, b.s.Server
	number := srv.routing.Handoffs.Begin()
	end := func() { srv.routing.Handoffs.End(number) }
	b.call.Now = srv.env.Clock.UnixMilli()
	h := srv.Sagas.BeginHandoff(b.block.Waiter.Saga, b.call, db, key, func() {
		othersBlocked := srv.Stats.Blocked.Load() > 1
		// A list move may wake another client when the shard of its destination commits. The handoff must last until
		// then.
		b.rerunDone()
		if b.block.Destination != nil && othersBlocked {
			afterQueued(srv.env.Shards.Get(slot.ShardIn(srv.env.Topology.Load().Slots, b.block.Destination)), end)
		} else {
			end()
		}
	})
	if b.remote {
		s.Conn.PostLoop(func() { s.router.AcceptOffer(b.call, h) })
	} else {
		h.Schedule()
	}
}

// claim reports whether the caller is the first to end the wait. It may be called from any goroutine. The wait of a
// killed client is over even before its event loop closes the connection, because an element given to it would be lost.
func (b *blockedCommand) claim() bool {
	return b.claimed.CompareAndSwap(false, true) && !b.s.shared.killed.Load()
}

// claimToRerun is like claim for a caller that is going to run the command. If the user has lost the permission for it
// during the wait, the client gets an error instead, and the result is false.
func (b *blockedCommand) claimToRerun() bool {
	if !b.claim() {
		return false
	}
	user := b.s.Server.Admission.Limits().Users.Current(b.user)
	if !user.Restricted {
		return true
	}
	denial := user.Check(b.call.Cmd, b.call.Args, new([]command.KeyPos))
	if denial.Reason != acl.Allowed {
		b.s.poster.PostIfOpen(func() { b.deny(user, denial) })
	}
	return denial.Reason == acl.Allowed
}

// deny ends the wait with a permission error.
func (b *blockedCommand) deny(user *acl.User, denial acl.Denial) {
	b.cleanUp()
	b.s.logDenial(denial, denialContext(false), user.Name)
	var w reply.Writer
	w.Error(reply.Error("NOPERM " + denial.Message(user.Name)))
	b.s.replyAndResume(&w)
}

// prepareRerun prepares the call to be rerun as a separate saga. If it blocks again, the client keeps waiting.
func (b *blockedCommand) prepareRerun(call *saga.Call) {
	owned := call.Clone()
	if b.block.Args != nil {
		owned.Args = b.block.Args
	}
	if owned.Limits == engine.Probation { // The call has blocked, so it cannot have caused a failure.
		owned.Limits = engine.Normal
	}
	owned.Post, owned.Resumed = b.s.poster.PostAlways, b.block
	owned.Block = func(block *saga.Blocked) {
		b.cleanUp()
		b.s.block(b.waitStart, owned, block)
	}
	b.call = owned
}

// rerunDone is called, on any goroutine, after the command has been rerun.
func (b *blockedCommand) rerunDone() {
	if len(b.call.Out.Buf) > 0 { // an empty reply means that it has blocked again
		b.reply(b.call.Out.Buf)
	}
	if b.next != nil {
		b.next()
	}
}

// start pauses the connection and starts the timeout.
func (b *blockedCommand) start() {
	s := b.s
	s.blocked, b.began = b, time.Now()
	s.Conn.CloseOnHangup = true
	s.Conn.Pause()
	if b.block.Timeout > 0 {
		remaining := time.Duration(b.waitStart+b.block.Timeout-s.Server.Clock.UnixMilli()) * time.Millisecond
		b.timer = time.AfterFunc(remaining, func() {
			if b.claim() {
				b.reply(b.block.TimedOut)
			}
		})
	}
	if b.block.RetryAfter > 0 {
		b.retryTimer = time.AfterFunc(time.Duration(b.block.RetryAfter)*time.Millisecond, b.block.Retry)
	}
	s.UpdateInfo(0)
	s.Server.Stats.Blocked.Add(1) // This comes last, so that CLIENT UNBLOCK finds every client that INFO counts.
}

// reply ends the wait with the given reply. The caller must have claimed the waiter. It may be called from any
// goroutine.
func (b *blockedCommand) reply(out []byte) {
	b.s.poster.PostIfOpen(func() {
		b.cleanUp()
		w := reply.Writer{Buf: out}
		if len(out) > 0 && out[0] == '-' {
			w.Errs = 1
		}
		b.s.replyAndResume(&w)
	})
}

// cancel ends the wait because the connection has closed.
func (b *blockedCommand) cancel() {
	b.claim()
	b.cleanUp()
}

func (b *blockedCommand) cleanUp() {
	s := b.s
	if s.blocked != b {
		return
	}
	s.blocked = nil
	s.excludeBlockedTime(b.began)
	s.Conn.CloseOnHangup = false
	s.Server.Stats.Blocked.Add(-1)
	if b.timer != nil {
		b.timer.Stop()
	}
	if b.retryTimer != nil {
		b.retryTimer.Stop()
	}
	b.removeWaiter()
}

// removeWaiter removes the waiter from the queues of its keys.
func (b *blockedCommand) removeWaiter() {
	b.s.Server.Sagas.RemoveWaiter(b.block.Waiter, b.block.DB, b.block.Keys)
}

const errUnblocked reply.Error = "UNBLOCKED client unblocked via CLIENT UNBLOCK"

// Unblock ends the client's blocked command, either as if it had timed out or with an error. It returns false if the
// client is not blocked. It may be called from any goroutine.
func (s *Session) Unblock(withError bool) bool {
	mayBeWaiting := s.router.MayBeWaiting() // This is read first, because it stays true until the client is blocked.
	s.shared.mu.Lock()
	b := s.shared.blocked
	s.shared.mu.Unlock()
	if b == nil && mayBeWaiting {
		s.poster.PostIfOpen(func() { s.unblockOnOwner(withError) })
		return true
	}
	if b == nil || !b.claim() {
		return false
	}
	out := b.block.TimedOut
	if withError {
		w := reply.Writer{}
		w.Error(errUnblocked)
		out = w.Buf
	}
	b.reply(out)
	return true
}

// unblockRequest records a CLIENT UNBLOCK that has yet to take effect.
type unblockRequest uint8

const (
	notUnblocked unblockRequest = iota
	unblockedAsTimeout
	unblockedWithError
)

// unblockOnOwner is Unblock for a call that may be waiting on another node. The client is unblocked when that node has
// handed the wait over, unless the call has been served by then.
func (s *Session) unblockOnOwner(withError bool) {
	if !s.router.MayBeWaiting() {
		s.Unblock(withError)
		return
	}
	if s.current.unblock = unblockedAsTimeout; withError {
		s.current.unblock = unblockedWithError
	}
	s.router.InterruptWait()
}

// afterQueued calls f once a shard has processed the messages sent to it so far, or immediately if the shard is idle.
func afterQueued(h *shard.Handle, f func()) {
	if !h.TryLock() {
		h.Ping(f)
		return
	}
	h.Unlock()
	f()
}
