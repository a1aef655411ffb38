package session

import (
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/reply"
)

// Replies sends a client its replies: in the order of its commands, and only those that it wants by
// CLIENT REPLY.
type Replies struct {
	// Mode tells which replies the client wants.
	Mode ReplyMode

	reorderBuffer
	conn *eventloop.Conn
	w    *worker

	start     int   // of the reply in conn.W that CLIENT REPLY may suppress
	muted     bool  // CLIENT REPLY suppresses the reply of the command that runs
	paused    bool  // the connection is paused until no reply is awaited
	emitting  bool  // inflight.Emit will be called
	softSince int64 // since when the output is over its soft limit, Unix milliseconds
}

// ReplyMode is CLIENT REPLY.
type ReplyMode uint8

// The modes. SkipNext suppresses the reply of the command after this one.
const (
	ReplyOn ReplyMode = iota
	ReplyOff
	ReplySkipNext
	ReplySkip
)

// out returns the writer for the reply of a command that runs at once.
func (r *Replies) out() *reply.Writer {
	if r.len() == 0 {
		return &r.conn.W
	}
	r.immediate.Proto = r.conn.W.Proto
	return &r.immediate
}

// catchUp writes what is ready to the output before the reply of another command: a call that ends at once, as it is
// refused, is answered while the session goes on with its input.
func (r *Replies) flushReady() {
	if len(r.ready) > 0 && r.len() == 0 {
		r.write(r.ready)
		r.emitted()
	}
}

// hold pauses the connection until no reply is awaited.
func (r *Replies) pauseUntilDrained() {
	r.paused = true
	r.conn.Pause()
}

// write appends replies that come from elsewhere to the output.
func (r *Replies) write(replies []byte) {
	r.ProtectOutput()
	r.conn.W.Buf = bulk.Append(r.conn.W.Buf, replies)
	r.conn.W.After = max(r.conn.W.After, r.immediate.After)
	r.w.netOut += uint64(len(replies))
}

// Keep protects what was written so far from CLIENT REPLY, which does not suppress push messages.
func (r *Replies) ProtectOutput() { r.start = len(r.conn.W.Buf) }

// settle drops the reply of the last command if the client does not want it. CLIENT REPLY ON always
// gets one.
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

// overLimit tells whether the unsent output exceeds client-output-buffer-limit for clients of this
// class, and counts that. The caller then closes the connection.
func (r *Replies) overLimit(class int) bool {
	stats, l := &r.w.srv.Stats, &r.w.srv.Limits.Load().Output[class]
	unsent := max(int64(len(r.conn.W.Buf)), r.conn.Unsent())
	if l.Soft == 0 || unsent <= l.Soft {
		r.softSince = 0
	} else if r.softSince == 0 {
		r.softSince = r.w.clock()
	}
	over := l.Hard > 0 && unsent > l.Hard ||
		r.softSince > 0 && r.w.clock()-r.softSince > int64(l.SoftSeconds)*1000
	if over && !r.conn.Closing() {
		stats.OutputDisconnects.Add(1)
	}
	return over
}
