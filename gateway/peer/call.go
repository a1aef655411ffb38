package peer

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/wire"
)

// If all keys of a multi-key command, script, transaction or blocking command are on the same remote node, it is sent
// there as a single call. The remote node runs it inline, as it would for a local client, provided that it can lock all
// the shards' mailboxes without waiting and the call does not block. Otherwise it refuses the call, and the client's
// node coordinates a saga.

// scriptCalls is the piggybacked message that reports which commands a script called.
type scriptCalls struct {
	record func([]saga.ScriptCall) // nil if the calls are counted on this node
	topic  Topic
	list   []byte
}

// maxRetainedScriptCalls is the largest scriptCalls buffer, in bytes, that is kept for reuse.
const maxRetainedScriptCalls = 4 << 10

func (c *scriptCalls) clear() {
	if c.list = c.list[:0]; cap(c.list) > maxRetainedScriptCalls {
		c.list = nil
	}
}

// handleCall runs a call, or refuses it if it cannot run immediately. The barrier generation at
// the start of the frame applies only to single-key commands, and is skipped.
func (c *inboundConn) handleCall(f *frame) error {
	_, content, ok := readUvarint(f.content, true)
	if !ok {
		return errFrame
	}
	r := &c.request
	if err := wire.ParseCall(content, c.net.Table, r); err != nil {
		return err
	}
	if !c.bursts.admit(r, c.now) {
		c.writeFrame(kindDeferred, f.id, f.content)
		return nil
	}
	w := &c.conn.W
	w.Proto = r.Proto
	start, bodyStart := 0, 0
	w.Buf, start = beginFrame(w.Buf, kindReply, f.id)
	bodyStart = len(w.Buf)
	if reason := c.evictAndCheck(r.Cmd.Flags); reason != "" {
		w.Error(reason)
	} else if c.fenced || !c.hasScripts(r) || !c.runInline(r, bodyStart) {
		w.Buf = w.Buf[:start]
		c.scriptCalls.clear() // The scripts of a transaction have been rolled back.
		c.bursts.markReturned(r.Burst, c.now)
		c.writeFrame(kindRefused, f.id, f.content)
		return nil
	}
	c.bursts.count(r.Burst, len(w.Buf)-bodyStart, c.now)
	c.endFrame(start)
	return nil
}

// hasScripts reports whether this node has all scripts that a call names by their SHA1.
func (c *inboundConn) hasScripts(r *wire.Request) bool {
	has := c.net.hooks.HasScript
	return has(r.Cmd, r.Args) && !slices.ContainsFunc(r.Queue, func(q saga.Queued) bool { return !has(q.Cmd, q.Args) })
}

// runInline runs a call on the event loop, and returns false if that is not possible. If the call panics, the error
// reply says whether its changes were rolled back.
func (c *inboundConn) runInline(r *wire.Request, bodyStart int) (done bool) {
	defer func() {
		if p := recover(); p != nil {
			c.net.reportPanic(p)
			reason := reply.ErrInternal
			if c.loop.runner != nil && c.loop.runner.RolledBack() {
				reason = saga.ErrRolledBack
			}
			c.conn.W.Buf = c.conn.W.Buf[:bodyStart]
			c.conn.W.Error(reason)
			done = true
		}
	}()
	if sc := &c.scriptCalls; sc.record == nil && c.net.hooks.EncodeScriptCalls != nil {
		sc.record = func(calls []saga.ScriptCall) { sc.topic, sc.list = c.net.hooks.EncodeScriptCalls(sc.list, calls) }
	}
	if c.admit == nil {
		c.admit = c.checkCommand
	}
	policy := saga.Policy{Admit: c.admit, OnScriptCalls: c.scriptCalls.record}
	if r.User != nil {
		if policy.User = c.net.User(string(r.User)); policy.User == nil {
			return false
		}
	}
	if c.loop.runner == nil {
		c.loop.runner = c.net.NewRunner()
	}
	return c.loop.runner.Inline(&saga.Call{
		Cmd: r.Cmd, Args: r.Args, DB: r.DB, Now: c.now, Out: &c.conn.W, Policy: policy,
		Client: r.Client, Limits: r.Limits, Seed: r.Seed, Queue: r.Queue, Delegated: true,
	})
}
