package replies

import (
	"slices"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/reply"
)

// Queue sends replies to a client in command order, suppressing them as CLIENT REPLY requests.
type Queue struct {
	// OutputBytes is the size of all output that has been written for the client.
	OutputBytes uint64

	// Mode is the client's current CLIENT REPLY mode.
	Mode Mode

	reorderBuffer
	conn  *eventloop.Conn
	stats *stats.Loop

	start    int  // offset in conn.W of the reply that CLIENT REPLY may suppress
	muted    bool // CLIENT REPLY suppresses the reply of the running command
	paused   bool // the connection is paused until no reply is pending
	emitting bool // a call to Emit is pending
}

// Init prepares a zero Queue for use with conn. pools and counters belong to the connection's event loop.
func (q *Queue) Init(conn *eventloop.Conn, pools *Pools, counters *stats.Loop) {
	q.conn, q.pools, q.stats = conn, pools, counters
}

// Mode is a mode of CLIENT REPLY.
type Mode uint8

// These are the reply modes. SkipNext becomes Skip after the current command, and so suppresses the reply of
// the next one.
const (
	On Mode = iota
	Off
	SkipNext
	Skip
)

// Out returns the writer for the reply of a command that runs inline.
func (q *Queue) Out() *reply.Writer {
	if q.Len() == 0 {
		return &q.conn.W
	}
	q.immediate.Proto = q.conn.W.Proto
	return &q.immediate
}

// FlushReady writes the ready replies to the output before another command runs. This is needed because a call that is
// rejected immediately completes while the session is still processing its input.
func (q *Queue) FlushReady() {
	if len(q.ready) > 0 && q.Len() == 0 {
		q.Write(q.ready)
		q.emitted()
	}
}

// PauseUntilDrained pauses the connection until no reply is pending.
func (q *Queue) PauseUntilDrained() {
	q.paused = true
	q.conn.Pause()
}

// Write appends replies that were produced elsewhere to the output.
func (q *Queue) Write(replies []byte) {
	q.ProtectOutput()
	q.conn.W.Buf = bulk.Append(q.conn.W.Buf, replies)
	q.conn.W.WaitForPosition = max(q.conn.W.WaitForPosition, q.immediate.WaitForPosition)
	q.CountOutput(len(replies))
}

// minDirectSend is the size in bytes from which ready replies are sent without copying them to the connection's output.
const minDirectSend = 16 << 10

// send is like Write, but also flushes the output, so CLIENT REPLY can no longer suppress the replies.
func (q *Queue) send(replies []byte) {
	q.conn.W.WaitForPosition = max(q.conn.W.WaitForPosition, q.immediate.WaitForPosition)
	q.CountOutput(len(replies))
	q.conn.Send(replies)
	q.conn.BorrowBuffer()
	q.ProtectOutput()
}

// CountOutput counts a batch of n bytes of output, for the client and for the node.
func (q *Queue) CountOutput(n int) {
	q.OutputBytes += uint64(n)
	q.stats.NetOut += uint64(n)
	if n > 0 {
		q.stats.Writes++
	}
}

// ProtectOutput exempts everything written so far from suppression by CLIENT REPLY, which does not apply to push
// messages.
func (q *Queue) ProtectOutput() { q.start = len(q.conn.W.Buf) }

// ApplyMode discards the reply of the last command if CLIENT REPLY suppresses it, and advances the mode. CLIENT
// REPLY ON always receives a reply.
func (q *Queue) ApplyMode() {
	if (!q.muted || q.Mode == On) && q.Mode != Off {
		return
	}
	if len(q.conn.W.Buf) > q.start {
		q.conn.W.Buf = q.conn.W.Buf[:q.start]
	}
	switch q.Mode {
	case SkipNext:
		q.Mode = Skip
	case Skip:
		q.Mode = On
	}
}

// StartCommand marks the start of a command's reply, for ApplyMode. It returns the same writer as Out.
func (q *Queue) StartCommand() *reply.Writer {
	out := q.Out()
	q.start, q.muted = len(out.Buf), q.Mode != On
	return out
}

// Suppressing reports whether CLIENT REPLY suppresses the reply of the running command or of the next one.
func (q *Queue) Suppressing() bool { return q.muted || q.Mode != On }

// ClaimEmit returns true if replies are ready and no call to Emit is pending yet. The caller must then arrange for that
// call, and ClaimEmit returns false until it has been made.
func (q *Queue) ClaimEmit() bool {
	if q.emitting || len(q.ready) == 0 && q.Len() > 0 {
		return false
	}
	q.emitting = true
	return true
}

// Emit writes the replies that are ready to the output. If the connection was paused for the last of them, Emit resumes
// it and returns true. Emit may flush the output, which closes a connection that has failed.
func (q *Queue) Emit() (resumed bool) {
	q.emitting = false
	q.conn.BorrowBuffer()
	if ready := q.ready; len(ready) >= minDirectSend && !q.Suppressing() {
		// Sending can close the connection, so the queue must not refer to the replies in the meantime.
		q.ready = nil
		q.send(ready)
		q.pools.putBuffer(ready)
	} else {
		q.Write(q.ready)
		q.emitted()
	}
	if q.Len() > 0 || !q.paused {
		return false
	}
	q.paused = false
	q.conn.Resume()
	q.ApplyMode()
	return true
}

// Full reports whether so many replies are pending, or waiting for earlier ones, that no more commands may start.
func (q *Queue) Full() bool {
	return q.Len() >= MaxInFlight || q.earlyBytes+len(q.immediate.Buf) >= maxEarlyBytes
}

// Backlogged reports whether a held command must keep waiting. inOrder means that all earlier commands have completed
// or are running, so this command's reply will not have to wait for a held one.
func (q *Queue) Backlogged(inOrder bool) bool {
	return q.unsent() >= eventloop.SoftOutputLimit || !inOrder && len(q.stash) >= maxEarlyBytes
}

// Buffered returns the size of the replies that have arrived but have not been sent, whether or not they are in order.
func (q *Queue) Buffered() int { return q.unsent() + len(q.stash) }

// unsent returns the size of the replies that are in order but have not been sent.
func (q *Queue) unsent() int { return max(int(q.conn.Unsent()), len(q.conn.W.Buf)) + len(q.ready) }

// Withdraw writes the ready replies to the output and cancels all pending ones. For each ticket, in order, it passes to
// visit a copy of the replies that have arrived for it and for the inline commands that directly follow it. The
// connection stays paused, and it is up to the caller to resume it.
func (q *Queue) Withdraw(visit func(ticket uint64, replies []byte)) {
	q.Write(q.ready)
	q.emitted()
	for ; q.Len() > 0; q.head, q.first = q.head+1, q.first+1 {
		p := &q.pending[q.head]
		var own []byte
		if p.arrived {
			own = q.stash[p.from:p.to]
		}
		visit(q.first, slices.Concat(own, q.immediate.Buf[q.immediateMoved:p.end]))
		q.immediateMoved, *p = p.end, Pending{}
	}
	q.earlyBytes, q.paused = 0, false
	q.release()
}
