package session

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
)

// blocking is the session's side of a blocked command. What may end it (a shard that has an element, the
// timeout, CLIENT UNBLOCK, the end of the connection, the move of a shard) races to set claimed; the
// winner answers.
type blocking struct {
	s       *Session
	why     *saga.Blocked
	call    *saga.Call // the command, to run it again
	from    int64      // when the client began to wait, Unix milliseconds
	began   time.Time  // when this part of the wait began: a command that runs again may block again
	stands  []stand
	next    func() // is called after the command has run again
	claimed atomic.Bool
	timer   *time.Timer
}

// stand is a shard with queues that the waiter is in.
type stand struct {
	shard int
	epoch uint64 // of the shard
	key   []byte // the first of the waiter's keys there
}

// await makes the connection wait for a waiter that is in the queues of its keys. from is when the client
// began to wait, in Unix milliseconds. It runs on the session's loop while the saga still has the
// keys locked, so that nobody can serve the waiter yet.
func (s *Session) block(from int64, call *saga.Call, why *saga.Blocked) {
	env := s.Server.Env
	d := env.Topology.Load() // no shard leaves its node while a saga holds a key of it
	b := &blocking{s: s, why: why, from: from, stands: standsOf(env, d, why.Keys)}
	w := why.Waiter
	w.Claim = func() bool { return b.claimed.CompareAndSwap(false, true) }
	w.Done = func(out []byte) { b.answer(append([]byte(nil), out...)) }
	why.Retry = func() { rerun([]*blocking{b}) }
	b.keep(call)
	if why.Resume || b.remote(d) {
		handed := uint64(0)
		begin := s.Server.Sagas.Handoff(w.Saga, b.call, func() {
			others := s.Server.Stats.Blocked.Load() > 1
			if b.ran(); why.Resume && others { // a move may wake one of them, as its destination's shard commits it
				behind(env.Shards[env.ShardOf(b.call.Args[2])], func() { s.Server.admission.handed.end(handed) })
			} else {
				s.Server.admission.handed.end(handed)
			}
		})
		w.Handoff = func(db int, key []byte, position uint64) {
			handed = s.Server.admission.handed.begin()
			b.call.Now = time.Now().UnixMilli()
			begin(db, key, position)
		}
		s.Server.Sagas.Await(w)
	}
	if s.posts.closed.Load() {
		b.end()
		return
	}
	b.begin()
	if b.moved(env.Topology.Load()) != nil { // Relocated may have come too early to see it
		rerun([]*blocking{b})
	}
}

// remote tells whether one of the keys is on another node. Then the shard that has an element first asks
// this node, which runs the call again as the waiter's saga.
func (b *blocking) remote(d *directory.Topology) bool {
	return slices.ContainsFunc(b.stands, func(at stand) bool { return !d.IsLocal(at.shard) })
}

// keep prepares the call to run again as a saga of its own. If it blocks again, the client's wait goes on.
func (b *blocking) keep(call *saga.Call) {
	own := call.Clone()
	if b.why.Args != nil {
		own.Args = b.why.Args
	}
	own.Post, own.Resumed = b.s.posts.always, true
	own.Block = func(again *saga.Blocked) {
		b.over()
		b.s.block(b.from, own, again)
	}
	b.call = own
}

// ran is called when the command has run again, from any goroutine.
func (b *blocking) ran() {
	if len(b.call.Out.Buf) > 0 { // else it has blocked again
		b.answer(b.call.Out.Buf)
	}
	if b.next != nil {
		b.next()
	}
}

// begin pauses the connection and starts the timeout.
func (b *blocking) begin() {
	s := b.s
	s.blocked, b.began = b, time.Now()
	s.Server.Stats.Blocked.Add(1)
	s.Conn.EndOnHangup = true
	s.Conn.Pause()
	if b.why.Timeout > 0 {
		left := time.Duration(b.from+b.why.Timeout-time.Now().UnixMilli()) * time.Millisecond
		b.timer = time.AfterFunc(left, func() {
			if b.why.Waiter.Claim() {
				b.answer(b.why.TimedOut)
			}
		})
	}
	s.Publish(0)
}

// answer ends the wait with a reply. The caller has claimed it. It may be called from any goroutine.
func (b *blocking) answer(out []byte) {
	b.s.posts.whileOpen(func() {
		b.over()
		w := reply.Writer{Buf: out}
		if len(out) > 0 && out[0] == '-' {
			w.Errs = 1
		}
		b.s.answer(&w)
	})
}

// end ends the wait of a connection that has closed.
func (b *blocking) end() {
	b.why.Waiter.Claim()
	b.over()
}

func (b *blocking) over() {
	s := b.s
	if s.blocked != b {
		return
	}
	s.blocked = nil
	s.router.blockedSince(b.began)
	s.Conn.EndOnHangup = false
	s.Server.Stats.Blocked.Add(-1)
	if b.timer != nil {
		b.timer.Stop()
	}
	b.withdraw()
}

// withdraw removes the waiter from the queues of its keys.
func (b *blocking) withdraw() {
	b.s.Server.Sagas.RemoveWaiter(b.why.Waiter, b.why.DB, b.why.Keys)
}

const errUnblocked reply.Error = "UNBLOCKED client unblocked via CLIENT UNBLOCK"

// Unblock ends a blocked command with the reply of its timeout, or with an error. It is false if the
// client is not blocked. It may be called from any goroutine.
func (s *Session) Unblock(withError bool) bool {
	s.public.mu.Lock()
	b := s.public.blocked
	s.public.mu.Unlock()
	if b == nil || !b.why.Waiter.Claim() {
		return false
	}
	out := b.why.TimedOut
	if withError {
		w := reply.Writer{}
		w.Error(errUnblocked)
		out = w.Buf
	}
	b.answer(out)
	return true
}
