package session

import (
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard/data"
)

// input reads a client's commands. It reads their large words into extents of their own, which
// shards take over as values.
type input struct {
	parser        resp.Parser
	limits        resp.Limits
	settings      *Limits             // what limits was made of
	largeArg      eventloop.LargeRead // the large word that is being read
	extents       []*data.Extent      // of the large words of the command in progress
	largeArgBytes int                 // their bytes
	size          int                 // bytes that the session got in this turn
	heldArgs      [][]byte            // a command with large words that has waited for that, nil: none
	held          bool                // a command waits for the end of CLIENT PAUSE
	lastActive    int64               // when the last input came, Unix milliseconds
}

// refresh applies settings that have changed.
func (in *input) refresh(l *Limits, authed bool) {
	if l == in.settings && in.limits.Unauthenticated == !authed {
		return
	}
	in.settings = l
	in.limits = resp.DefaultLimits()
	in.limits.MaxBulk, in.limits.MaxQuery = l.MaxBulk, l.MaxQuery
	in.limits.Unauthenticated = !authed
}

// wordTrailer is the two bytes that follow a word.
const crlfLen = 2

// begin starts to read a large word, if rest, an unfinished command, ends in one, into memory that a
// shard can take over.
func (in *input) beginLargeArg(c *eventloop.Conn, w *worker, rest []byte) (consumed int) {
	prefix, size := in.parser.Detach(rest, &in.limits)
	if size == 0 {
		return 0
	}
	w.netIn -= uint64(len(prefix)) // received counts them, and so does the caller
	in.largeArg.Begin(c, prefix, size+crlfLen, &w.srv.Stats.Arriving)
	return len(rest)
}

// received gives the parser the large word. It is false if some of it has not arrived yet.
func (in *input) finishLargeArg(c *eventloop.Conn, w *worker) bool {
	if !in.largeArg.Complete(c) {
		return false
	}
	e, all := in.largeArg.Take()
	in.extents = append(in.extents, e)
	in.largeArgBytes += len(all)
	w.netIn += uint64(len(all))
	n := len(all) - crlfLen
	in.parser.Attach(e.Offer(all[:n:n]))
	return true
}

// end releases the large words of a command that has run, or whose client has gone.
func (in *input) releaseLargeArgs() {
	in.largeArg.Release()
	for _, e := range in.extents {
		e.Withdraw()
	}
	clear(in.extents)
	in.extents, in.largeArgBytes = in.extents[:0], 0
}
