package peer

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/wire"
)

// A command on several keys that are all on one other node is sent there whole, such as a script on one
// key, or a command on keys with one hash tag. That node runs it as it would for a client of its own, with
// the ownership of all its shards, if it can do so without waiting. Otherwise it refuses, and the client's
// node coordinates a saga.

// called is the rider with the calls of the script that has just run.
type called struct {
	note  func([]saga.ScriptCall) // nil: they are counted here
	topic Topic
	list  []byte
}

// keptCalled is the largest list whose memory is kept.
const keptCalled = 4 << 10

func (c *called) clear() {
	if c.list = c.list[:0]; cap(c.list) > keptCalled {
		c.list = nil
	}
}

// call runs a command on several keys.
func (s *serving) call(f *frame) error {
	_, content, ok := takeUint(f.content, true)
	if !ok {
		return errFrame
	}
	r := &s.request
	if err := wire.ParseCall(content, s.net.env.Table, r); err != nil {
		return err
	}
	if !s.bursts.find(r.Burst).open() {
		s.frame(kindDeferred, f.id, f.content)
		return nil
	}
	w := &s.conn.W
	w.Proto = r.Proto
	start, body := 0, 0
	w.Buf, start = begin(w.Buf, kindReply, f.id)
	body = len(w.Buf)
	if why := s.net.gate(r.Cmd.Flags); why != "" {
		w.Error(why)
	} else if s.fenced || !s.net.Ready(r.Cmd, r.Args) || !s.inline(r, body) {
		w.Buf = w.Buf[:start]
		s.frame(kindRefused, f.id, f.content)
		return nil
	}
	s.bursts.count(r.Burst, len(w.Buf)-body, s.now)
	s.finish(start)
	return nil
}

// inline runs a call at once, and is false if it could not. The reply to a call that panics says whether it
// was undone.
func (s *serving) inline(r *wire.Request, body int) (done bool) {
	defer func() {
		if p := recover(); p != nil {
			s.net.recovered(p)
			why := reply.ErrInternal
			if s.loop.runner != nil && s.loop.runner.RolledBack() {
				why = saga.ErrRolledBack
			}
			s.conn.W.Buf = s.conn.W.Buf[:body]
			s.conn.W.Error(why)
			done = true
		}
	}()
	if c := &s.called; c.note == nil && s.net.Called != nil {
		c.note = func(calls []saga.ScriptCall) { c.topic, c.list = s.net.Called(c.list, calls) }
	}
	rules := saga.Policy{Admit: s.net.Gate, OnScriptCalls: s.called.note}
	if r.User != nil {
		if rules.User = s.net.User(string(r.User)); rules.User == nil {
			return false
		}
	}
	if s.loop.runner == nil {
		s.loop.runner = s.net.env.NewRunner()
	}
	return s.loop.runner.Inline(&saga.Call{
		Cmd: r.Cmd, Args: r.Args, DB: r.DB, Now: s.now, Out: &s.conn.W, Policy: rules,
		Client: r.Client, Allowance: r.Limits,
	})
}
