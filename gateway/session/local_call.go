package session

import (
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// LocalCall is one invocation of a local command.
type LocalCall struct {
	Cmd  *command.Info
	Args [][]byte
	Out  *reply.Writer
	// Tx is the transaction or script in which the command runs, or nil.
	Tx *saga.Tx
	// DB points to the index of the selected database.
	DB *int

	async bool                    // the reply will be written later
	done  func(out *reply.Writer) // receives an asynchronous reply; if nil, it goes to the client
}

// Async pauses the client and calls start, which must arrange for done to be called exactly once, on any goroutine.
// The function respond then receives the result, together with a call that owns its memory, and writes the reply. It
// runs on the session's event loop, and runs even if the connection has closed. Calls inside transactions and scripts
// must not use Async; see transaction.postpone.
func (r *LocalCall) Async(s *Session, start func(done func(any)), respond func(r *LocalCall, v any)) {
	owned := &LocalCall{
		Cmd: r.Cmd, Args: argbuf.Clone(r.Args), Out: &reply.Writer{Proto: r.Out.Proto}, DB: r.DB, done: r.done,
	}
	if owned.done == nil {
		owned.done = s.replyAndResume
	}
	r.async = true
	s.Conn.Pause()
	start(func(v any) {
		s.poster.PostAlways(func() {
			respond(owned, v)
			if !owned.async {
				owned.done(owned.Out)
			}
		})
	})
}

// waitPollInterval is how often WaitUntil checks its condition.
const waitPollInterval = 20 * time.Millisecond

// WaitUntil blocks the client until ready returns true or the timeout expires, and then calls respond to write the
// reply. A timeout of 0 means no limit. Calls inside transactions and scripts do not wait.
func (r *LocalCall) WaitUntil(s *Session, ready func() bool, timeout time.Duration, respond func(r *LocalCall)) {
	if ready() || r.Tx != nil {
		respond(r)
		return
	}
	s.Conn.CloseOnHangup = true
	s.Server.Stats.Blocked.Add(1)
	began := time.Now()
	r.Async(s, func(done func(any)) {
		var poll func()
		poll = func() {
			if ready() || timeout > 0 && time.Since(began) >= timeout || s.poster.Closed() {
				done(nil)
				return
			}
			next := waitPollInterval
			if timeout > 0 {
				next = min(next, timeout-time.Since(began))
			}
			time.AfterFunc(next, poll)
		}
		poll()
	}, func(r *LocalCall, _ any) {
		s.Conn.CloseOnHangup = false
		s.Server.Stats.Blocked.Add(-1)
		s.excludeBlockedTime(began)
		respond(r)
	})
}

// Delegate completes a local command by running a multi-shard call and using its reply. It must not be used inside a
// transaction or script.
func (r *LocalCall) Delegate(s *Session, call *saga.Call) {
	r.async = true
	s.runCall(call, r.done)
}

// ReplyLater pauses the connection. The caller must call respond exactly once, from any goroutine, to send the reply
// and resume the connection.
func (s *Session) ReplyLater() (respond func(write func(*reply.Writer))) {
	s.Conn.Pause()
	return func(write func(*reply.Writer)) {
		s.poster.PostIfOpen(func() {
			out := &reply.Writer{Proto: s.Conn.W.Proto}
			write(out)
			s.replyAndResume(out)
		})
	}
}
