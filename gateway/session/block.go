package session

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
)

// blocking is the session's side of a blocked command. What may end it (a shard that has an element, the
// timeout, CLIENT UNBLOCK, the end of the connection, the move of a shard) races to set claimed; the
// winner answers.
type blockedCommand struct {
	s         *Session
	block     *saga.Blocked
	call      *saga.Call // the command, to run it again
	waitStart int64      // when the client began to wait, Unix milliseconds
	began     time.Time  // when this part of the wait began: a command that runs again may block again
	queues    []waitQueue
	next      func() // is called after the command has run again
	claimed   atomic.Bool
	timer     *time.Timer
}

// stand is a shard with queues that the waiter is in.
type waitQueue struct {
	shard int
	epoch uint64 // of the shard
	key   []byte // the first of the waiter's keys there
}

// await makes the connection wait for a waiter that is in the queues of its keys. from is when the client
// began to wait, in Unix milliseconds. It runs on the session's loop while the saga still has the
// keys locked, so that nobody can serve the waiter yet.
func (s *Session) block(waitStart int64, call *saga.Call, block *saga.Blocked) {
	env := s.Server.Env
	d := env.Topology.Load() // no shard leaves its node while a saga holds a key of it
	b := &blockedCommand{s: s, block: block, waitStart: waitStart, queues: waitQueuesOf(env, d, block.Keys)}
	w := block.Waiter
	w.Claim = func() bool { return b.claimed.CompareAndSwap(false, true) }
	w.Done = func(out []byte) { b.reply(append([]byte(nil), out...)) }
	block.Retry = func() { rerunBlocked([]*blockedCommand{b}) }
	b.prepareRerun(call)
	if block.Resume || b.hasRemoteKey(d) {
		handoff := uint64(0)
		begin := s.Server.Sagas.Handoff(w.Saga, b.call, func() {
			othersBlocked := s.Server.Stats.Blocked.Load() > 1
			if b.rerunDone(); block.Resume && othersBlocked { // a move may wake one of them, as its destination's shard commits it
				afterQueued(env.Shards[env.ShardOf(b.call.Args[2])], func() { s.Server.admission.handoffs.end(handoff) })
			} else {
				s.Server.admission.handoffs.end(handoff)
			}
		})
		w.Handoff = func(db int, key []byte, position uint64) {
			handoff = s.Server.admission.handoffs.begin()
			b.call.Now = time.Now().UnixMilli()
			begin(db, key, position)
		}
		s.Server.Sagas.RegisterWaiter(w)
	}
	if s.poster.closed.Load() {
		b.cancel()
		return
	}
	b.start()
	if b.movedQueue(env.Topology.Load()) != nil { // Relocated may have come too early to see it
		rerunBlocked([]*blockedCommand{b})
	}
}

// remote tells whether one of the keys is on another node. Then the shard that has an element first asks
// this node, which runs the call again as the waiter's saga.
func (b *blockedCommand) hasRemoteKey(d *topology.Topology) bool {
	return slices.ContainsFunc(b.queues, func(at waitQueue) bool { return !d.IsLocal(at.shard) })
}

// keep prepares the call to run again as a saga of its own. If it blocks again, the client's wait goes on.
func (b *blockedCommand) prepareRerun(call *saga.Call) {
	owned := call.Clone()
	if b.block.Args != nil {
		owned.Args = b.block.Args
	}
	owned.Post, owned.Resumed = b.s.poster.postAlways, true
	owned.Block = func(block *saga.Blocked) {
		b.cleanUp()
		b.s.block(b.waitStart, owned, block)
	}
	b.call = owned
}

// ran is called when the command has run again, from any goroutine.
func (b *blockedCommand) rerunDone() {
	if len(b.call.Out.Buf) > 0 { // else it has blocked again
		b.reply(b.call.Out.Buf)
	}
	if b.next != nil {
		b.next()
	}
}

// begin pauses the connection and starts the timeout.
func (b *blockedCommand) start() {
	s := b.s
	s.blocked, b.began = b, time.Now()
	s.Server.Stats.Blocked.Add(1)
	s.Conn.CloseOnHangup = true
	s.Conn.Pause()
	if b.block.Timeout > 0 {
		left := time.Duration(b.waitStart+b.block.Timeout-time.Now().UnixMilli()) * time.Millisecond
		b.timer = time.AfterFunc(left, func() {
			if b.block.Waiter.Claim() {
				b.reply(b.block.TimedOut)
			}
		})
	}
	s.UpdateInfo(0)
}

// answer ends the wait with a reply. The caller has claimed it. It may be called from any goroutine.
func (b *blockedCommand) reply(out []byte) {
	b.s.poster.postIfOpen(func() {
		b.cleanUp()
		w := reply.Writer{Buf: out}
		if len(out) > 0 && out[0] == '-' {
			w.Errs = 1
		}
		b.s.replyAndResume(&w)
	})
}

// end ends the wait of a connection that has closed.
func (b *blockedCommand) cancel() {
	b.block.Waiter.Claim()
	b.cleanUp()
}

func (b *blockedCommand) cleanUp() {
	s := b.s
	if s.blocked != b {
		return
	}
	s.blocked = nil
	s.router.excludeBlockedTime(b.began)
	s.Conn.CloseOnHangup = false
	s.Server.Stats.Blocked.Add(-1)
	if b.timer != nil {
		b.timer.Stop()
	}
	b.removeWaiter()
}

// withdraw removes the waiter from the queues of its keys.
func (b *blockedCommand) removeWaiter() {
	b.s.Server.Sagas.RemoveWaiter(b.block.Waiter, b.block.DB, b.block.Keys)
}

const errUnblocked reply.Error = "UNBLOCKED client unblocked via CLIENT UNBLOCK"

// Unblock ends a blocked command with the reply of its timeout, or with an error. It is false if the
// client is not blocked. It may be called from any goroutine.
func (s *Session) Unblock(withError bool) bool {
	s.shared.mu.Lock()
	b := s.shared.blocked
	s.shared.mu.Unlock()
	if b == nil || !b.block.Waiter.Claim() {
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
