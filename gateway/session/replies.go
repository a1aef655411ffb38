package session

import (
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/reply"
)

// Replies sends replies to a client in command order, suppressing them as CLIENT REPLY requests.
type Replies struct {
	// Mode is the client's current CLIENT REPLY mode.
	Mode ReplyMode

	reorderBuffer
	conn *eventloop.Conn
	w    *worker

	start     int   // offset in conn.W of the reply that CLIENT REPLY may suppress
	muted     bool  // CLIENT REPLY suppresses the reply of the running command
	paused    bool  // the connection is paused until no reply is pending
	emitting  bool  // a call to inflight.Emit is pending
	softSince int64 // when the output exceeded its soft limit, in Unix milliseconds, or 0
}

// ReplyMode is a mode of CLIENT REPLY.
type ReplyMode uint8

// These are the reply modes. ReplySkipNext becomes ReplySkip after the current command, and so suppresses the reply of
// the next one.
const (
	ReplyOn ReplyMode = iota
	ReplyOff
	ReplySkipNext
	ReplySkip
)

// out returns the writer for the reply of a command that runs inline.
func (r *Replies) out() *reply.Writer {
	if r.len() == 0 {
		return &r.conn.W
	}
	r.immediate.Proto = r.conn.W.Proto
	return &r.immediate
}

// flushReady writes the ready replies to the output before another command runs. This is needed because a call that is
// rejected immediately completes while the session is still processing its input.
func (r *Replies) flushReady() {
	if len(r.ready) > 0 && r.len() == 0 {
		r.write(r.ready)
		r.emitted()
	}
}

// pauseUntilDrained pauses the connection until no reply is pending.
func (r *Replies) pauseUntilDrained() {
	r.paused = true
	r.conn.Pause()
}

// write appends replies that were produced elsewhere to the output.
func (r *Replies) write(replies []byte) {
	r.ProtectOutput()
	r.conn.W.Buf = bulk.Append(r.conn.W.Buf, replies)
	r.conn.W.WaitForPosition = max(r.conn.W.WaitForPosition, r.immediate.WaitForPosition)
	r.w.stats.NetOut += uint64(len(replies))
}

// ProtectOutput exempts everything written so far from suppression by CLIENT REPLY, which does not apply to push
// messages.
func (r *Replies) ProtectOutput() { r.start = len(r.conn.W.Buf) }

// applyReplyMode discards the reply of the last command if CLIENT REPLY suppresses it, and advances the mode. CLIENT
// REPLY ON always receives a reply.
func (r *Replies) applyReplyMode() {
	if (!r.muted || r.Mode == ReplyOn) && r.Mode != ReplyOff {
		return
	}
	if len(r.conn.W.Buf) > r.start {
		r.conn.W.Buf = r.conn.W.Buf[:r.start]
	}
	switch r.Mode {
	case ReplySkipNext:
		r.Mode = ReplySkip
	case ReplySkip:
		r.Mode = ReplyOn
	}
}

// overLimit reports whether the unsent output exceeds client-output-buffer-limit for this client class. If so, it
// counts a disconnection, and the caller must close the connection.
func (r *Replies) overLimit(class int) bool {
	totals, l := r.w.srv.Stats, &r.w.srv.Admission.Limits().Output[class]
	unsent := max(int64(len(r.conn.W.Buf)), r.conn.Unsent())
	if l.Soft == 0 || unsent <= l.Soft {
		r.softSince = 0
	} else if r.softSince == 0 {
		r.softSince = r.w.clock()
	}
	exceeded := l.Hard > 0 && unsent > l.Hard ||
		r.softSince > 0 && r.w.clock()-r.softSince > int64(l.SoftSeconds)*1000
	if exceeded && !r.conn.Closing() {
		totals.OutputDisconnects.Add(1)
	}
	return exceeded
}
